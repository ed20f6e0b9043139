{{/* Accepts the value names of the Bitnami etcd chart. Values without an equivalent are
rejected with an error that says what to use instead. */}}
{{- define "cofre.takeBitnamis" -}}
{{- if eq (toString .Values.image.repository) "bitnami/etcd" -}}
{{- $_ := unset .Values.image "tag" -}}
{{- end -}}
{{- $isCopy := and (hasKey .Values "diagnosticMode") (hasKey .Values "volumePermissions") (hasKey .Values "preUpgradeJob") -}}
{{- range $name, $default := .Files.Get "files/bitnami.yaml" | fromYaml -}}
{{- $found := dict -}}
{{- include "cofre.find" (list $.Values $name $found) -}}
{{- if and (hasKey $found.map $found.key) (eq (get $found.map $found.key | toJson) (toJson $default)) -}}
{{- $_ := unset $found.map $found.key -}}
{{- end -}}
{{- end -}}
{{- range $line := include "cofre.synonyms" . | trim | splitList "\n" -}}
{{- $words := splitList " " $line -}}
{{- include "cofre.move" (list $.Values (index $words 0) (index $words 1) (rest (rest $words) | join " ")) -}}
{{- end -}}
{{- $refused := list -}}
{{- range $name, $instead := include "cofre.refused" . | fromYaml -}}
{{- $words := splitList "=" $name -}}
{{- $found := dict -}}
{{- include "cofre.find" (list $.Values (first $words) $found) -}}
{{- $value := get $found.map $found.key -}}
{{- $isSet := ne "" (include "cofre.saysSomething" $value) -}}
{{- if eq (len $words) 2 -}}
{{- $isSet = not (has (toString $value) (list "" "<nil>" (last $words))) -}}
{{- end -}}
{{- /* In a parent chart, or a copy of Bitnami's values, these were not set deliberately. */ -}}
{{- $isIdle := and (hasPrefix "leave it out" $instead) (or $isCopy (not $.Chart.IsRoot)) -}}
{{- if and $isSet (not $isIdle) -}}
{{- $refused = append $refused (printf "%s is not supported by this chart: %s" (first $words) $instead) -}}
{{- end -}}
{{- end -}}
{{- with $refused -}}
{{- join "\n" . | fail -}}
{{- end -}}
{{- end -}}

{{/* Returns an empty string if the value is empty, contains only empty values, or is
disabled. */}}
{{- define "cofre.saysSomething" -}}
{{- if not (or (kindIs "map" .) (kindIs "slice" .)) -}}
{{- if . }}yes{{ end -}}
{{- else if not (and (kindIs "map" .) (eq (toString (get (ternary . dict (kindIs "map" .)) "enabled")) "false")) -}}
{{- range . }}{{ include "cofre.saysSomething" . }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* Each line has Bitnami's name, ours, and our default unless it is empty. A value
of ours that differs from the default was set by the user. */}}
{{- define "cofre.synonyms" -}}
replicaCount replicas
initialClusterToken clusterToken
image.pullSecrets imagePullSecrets
service.ports.client service.port 2379
auth.rbac.enabled auth.rbac.create false
disasterRecovery.enabled backup.enabled
disasterRecovery.cronjob.schedule backup.schedule */30 * * * *
disasterRecovery.cronjob.snapshotHistoryLimit backup.keep 48
disasterRecovery.pvc.existingClaim backup.existingClaim
disasterRecovery.pvc.size backup.size 8Gi
disasterRecovery.pvc.storageClassName backup.storageClass
metrics.podMonitor.enabled metrics.serviceMonitor.enabled
metrics.podMonitor.namespace metrics.serviceMonitor.namespace
metrics.podMonitor.interval metrics.serviceMonitor.interval 30s
metrics.podMonitor.scrapeTimeout metrics.serviceMonitor.scrapeTimeout
metrics.podMonitor.additionalLabels metrics.serviceMonitor.additionalLabels
metrics.podMonitor.relabelings metrics.serviceMonitor.relabelings
metrics.podMonitor.metricRelabelings metrics.serviceMonitor.metricRelabelings
{{- end -}}

{{/* Values that the chart rejects, and what to use instead. NAME=VALUE means that this one
value is accepted, because it describes what the chart always does. cofre.takeBitnamis matches
the prefix "leave it out". */}}
{{- define "cofre.refused" -}}
args: use extraArgs
command: use extraArgs
configuration: use extraEnvVars with etcd's environment variable names
existingConfigmap: use extraEnvVars with etcd's environment variable names
initialClusterState: leave it out; the nodes detect the cluster state automatically
maxProcs: use resources.limits.cpu
namespaceOverride: use helm --namespace
kubeVersion: use helm template --kube-version
diagnosticMode: use kubectl debug
lifecycleHooks: leave it out; pods leave the cluster automatically on scale-down
preUpgradeJob: leave it out; pods leave the cluster automatically on scale-down
resourcesPreset: use resources
podManagementPolicy=Parallel: leave it out; no node becomes ready until a majority has started
automountServiceAccountToken: leave it out; the chart already mounts the token that the node needs
shareProcessNamespace: leave it out; no processes are left behind
extraVolumeClaimTemplates: use extraVolumes with an existing PVC
podAffinityPreset: use affinity
nodeAffinityPreset: use affinity
containerPorts: use service.port; the container ports are fixed
volumePermissions: use podSecurityContext.fsGroup
usePasswordFiles: leave it out
image.debug: use logLevel=debug
service.enabled=true: leave it out; the chart's jobs need the service
service.ports.peer=2380: leave it out; only the nodes use this port
service.ports.metrics=2381: leave it out; the metrics port is 2381
{{- range list "nodePorts.peer" "nodePorts.metrics" "clientPortNameOverride" "peerPortNameOverride" "metricsPortNameOverride" }}
service.{{ . }}: create your own Service alongside the chart
{{- end }}
serviceAccount.automountServiceAccountToken: leave it out; the chart already mounts the token that the node needs
serviceAccount.labels: use commonLabels
metrics.podAnnotations: use podAnnotations; metrics.enabled adds the Prometheus annotations
metrics.podMonitor.scheme=http: leave it out; metrics are served without TLS
metrics.podMonitor.tlsConfig: leave it out; metrics are served without TLS
disasterRecovery.cronjob.snapshotsDir=/snapshots: leave it out; backups are stored in the root directory of the PVC
disasterRecovery.pvc.subPath: use backup.existingClaim with a dedicated PVC for backups
{{- range $job := list "disasterRecovery" "defrag" }}
{{- range list "podSecurityContext" "containerSecurityContext" "resourcesPreset" "resources" "nodeSelector" "tolerations" "serviceAccountName" "command" }}
{{ $job }}.cronjob.{{ . }}: leave it out; job pods use the same settings as the nodes
{{- end }}
{{- end }}
defrag.cronjob.activeDeadlineSeconds: use jobs.activeDeadlineSeconds
disasterRecovery.cronjob.historyLimit=1: leave it out; Kubernetes keeps the last job
{{- range list "args" "startingDeadlineSeconds" "concurrencyPolicy=Forbid" "suspend" "successfulJobsHistoryLimit=1" "failedJobsHistoryLimit=1" "labels" "annotations" "restartPolicy=OnFailure" "extraEnvVars" "extraEnvVarsCM" "extraEnvVarsSecret" }}
defrag.cronjob.{{ . }}: leave it out, or create your own CronJob alongside the chart
{{- end }}
{{- end -}}

{{/* Moves a value from Bitnami's name to ours. Takes a list: the values,
Bitnami's name, our name, our default. */}}
{{- define "cofre.move" -}}
{{- $theirs := index . 1 -}}
{{- $ours := index . 2 -}}
{{- $from := dict -}}
{{- $to := dict -}}
{{- include "cofre.find" (list (index . 0) $theirs $from) -}}
{{- include "cofre.find" (list (index . 0) $ours $to) -}}
{{- if hasKey $from.map $from.key -}}
{{- $value := get $from.map $from.key -}}
{{- $old := get $to.map $to.key -}}
{{- if and $old (ne (toString $old) (index . 3)) (ne (toString $old) (toString $value)) -}}
{{- fail (printf "%s=%v and %s=%v are two names for the same value: set only one of them" $theirs $value $ours $old) -}}
{{- end -}}
{{- $_ := set $to.map $to.key $value -}}
{{- $_ := unset $from.map $from.key -}}
{{- end -}}
{{- end -}}
