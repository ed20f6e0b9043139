{{/* Accepts values with the names of Bitnami's chart of etcd. Those without a counterpart
are refused, with an error that names what to use instead. */}}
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
{{- /* In a parent chart, or a copy of Bitnami's values, nobody has chosen these. */ -}}
{{- $isIdle := and (hasPrefix "leave it out" $instead) (or $isCopy (not $.Chart.IsRoot)) -}}
{{- if and $isSet (not $isIdle) -}}
{{- $refused = append $refused (printf "%s is not a value of this chart: %s" (first $words) $instead) -}}
{{- end -}}
{{- end -}}
{{- with $refused -}}
{{- join "\n" . | fail -}}
{{- end -}}
{{- end -}}

{{/* Returns an empty text if the value is empty, contains only empty values, or is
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
{{- end -}}

{{/* Values that the chart refuses, and what to use instead. NAME=VALUE: this value is
accepted, because it describes what the chart always does. */}}
{{- define "cofre.refused" -}}
args: use extraArgs
command: use extraArgs
configuration: use extraEnvVars, with the names that etcd's variables have
existingConfigmap: use extraEnvVars, with the names that etcd's variables have
initialClusterState: leave it out, the nodes find out by themselves
maxProcs: use resources.limits.cpu
namespaceOverride: use helm --namespace
kubeVersion: use helm template --kube-version
diagnosticMode: use kubectl debug
lifecycleHooks: leave it out, a pod that is to go leaves the cluster by itself
preUpgradeJob: leave it out, a pod that is to go leaves the cluster by itself
resourcesPreset: use resources
podManagementPolicy=Parallel: leave it out, no node gets ready before a majority has started
automountServiceAccountToken: leave it out, the node has the token that it needs
shareProcessNamespace: leave it out, no process stays behind
extraVolumeClaimTemplates: use extraVolumes, with a claim that exists
podAffinityPreset: use affinity
nodeAffinityPreset: use affinity
containerPorts: use service.port, the pods' own ports are fixed
volumePermissions: use podSecurityContext.fsGroup
usePasswordFiles: leave it out
image.debug: use logLevel=debug
service.enabled=true: leave it out, the chart's jobs need the service
service.ports.peer=2380: leave it out, only the nodes use this port
service.ports.metrics=2381: leave it out, the metrics' port is 2381
{{- range list "nodePorts.peer" "nodePorts.metrics" "clientPortNameOverride" "peerPortNameOverride" "metricsPortNameOverride" }}
service.{{ . }}: apply a service of your own beside the chart
{{- end }}
serviceAccount.automountServiceAccountToken: leave it out, the node has the token that it needs
serviceAccount.labels: use commonLabels
metrics.podAnnotations: use podAnnotations, those for Prometheus are there with metrics.enabled
metrics.podMonitor.scheme=http: leave it out, metrics are served without TLS
metrics.podMonitor.tlsConfig: leave it out, metrics are served without TLS
disasterRecovery.cronjob.snapshotsDir=/snapshots: leave it out, the claim has the backups in its top folder
disasterRecovery.pvc.subPath: use backup.existingClaim, a claim for backups alone
{{- range $job := list "disasterRecovery" "defrag" }}
{{- range list "podSecurityContext" "containerSecurityContext" "resourcesPreset" "resources" "nodeSelector" "tolerations" "serviceAccountName" "command" }}
{{ $job }}.cronjob.{{ . }}: leave it out, the pods of jobs are like the nodes'
{{- end }}
{{- end }}
disasterRecovery.cronjob.historyLimit=1: leave it out, Kubernetes keeps the last job
{{- range list "args" "startingDeadlineSeconds" "concurrencyPolicy=Forbid" "suspend" "successfulJobsHistoryLimit=1" "failedJobsHistoryLimit=1" "labels" "annotations" "activeDeadlineSeconds" "restartPolicy=OnFailure" "extraEnvVars" "extraEnvVarsCM" "extraEnvVarsSecret" }}
defrag.cronjob.{{ . }}: leave it out, or apply a CronJob of your own beside the chart
{{- end }}
{{- end -}}

{{/* Moves a value from Bitnami's name to ours. Given a list: the values,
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
{{- fail (printf "%s=%v and %s=%v are two names of one value: leave one out" $theirs $value $ours $old) -}}
{{- end -}}
{{- $_ := set $to.map $to.key $value -}}
{{- $_ := unset $from.map $from.key -}}
{{- end -}}
{{- end -}}
