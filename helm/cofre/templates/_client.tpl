{{/* The connection variables for cofrectl. Takes a list: the context and the URL. */}}
{{- define "cofre.clientEnvironment" -}}
{{- $ := index . 0 -}}
{{- $client := $.Values.auth.client -}}
{{- $asMember := all $.Values.auth.rbac.memberCertAuth -}}
{{- if $client.secureTransport }}
{{- with include "cofre.trustedFilename" $ }}
- name: ETCDCTL_CACERT
  value: /certificates/client/{{ . }}
{{- if eq . $client.certFilename }}
- { name: COFRE_TLS_PINNED, value: "true" }
{{- end }}
{{- else }}
- name: ETCDCTL_INSECURE_SKIP_TLS_VERIFY
  value: "true"
{{- end }}
{{- if or $client.enableAuthentication $asMember }}
{{- $files := ternary $.Values.auth.peer $client $asMember }}
- name: ETCDCTL_CERT
  value: /certificates/client/{{ $files.certFilename }}
- name: ETCDCTL_KEY
  value: /certificates/client/{{ $files.certKeyFilename }}
{{- end }}
{{- end }}
{{- with index . 1 }}
- name: ETCDCTL_ENDPOINTS
  value: {{ toYaml . }}
{{- end }}
{{- if and $.Values.auth.rbac.create (not $asMember) }}
- name: ETCDCTL_USER
  value: root
{{ include "cofre.passwordEnvironment" $ }}
{{- end }}
{{- end -}}

{{- define "cofre.passwordEnvironment" -}}
- name: ETCDCTL_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ include "cofre.passwordSecret" $ | toYaml }}
      key: {{ toYaml $.Values.auth.rbac.existingSecretPasswordKey }}
{{- end -}}

{{/* The labels and annotations of a job's pod. Takes a list: the context, the job's name,
extra labels, and extra annotations.
Bitnami's chart has these values for each of its CronJobs. */}}
{{- define "cofre.jobMetadata" -}}
{{- $ := index . 0 -}}
{{- $name := index . 1 -}}
{{- $theirs := get $.Values (get (dict "backup" "disasterRecovery" "defrag" "defrag") $name) | default dict -}}
{{- $set := merge dict (deepCopy ($theirs.cronjob | default dict)) ($.Values.jobs | default dict) -}}
{{- $own := dict "app.kubernetes.io/name" (printf "cofre-%s" $name) "app.kubernetes.io/instance" $.Release.Name -}}
labels: {{- merge $own (index . 2) ($set.podLabels | default dict) (include "cofre.commonLabels" $ | fromYaml) | toYaml | nindent 2 }}
{{- with merge dict ($set.podAnnotations | default dict) (index . 3) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* When a job gives up. Takes a list: the context and the number of retries. A pod that never
starts is not retried, and without a deadline it would block all later runs of its CronJob. */}}
{{- define "cofre.jobLimits" -}}
backoffLimit: {{ index . 1 }}
{{- with dig "activeDeadlineSeconds" 0 ((index . 0).Values.jobs | default dict) }}
activeDeadlineSeconds: {{ . }}
{{- end }}
{{- end -}}

{{/* The pod of a job that is a client of the cluster. Takes a dict: context, name,
command (a list), and, where needed, envFrom (a secret), claim and mountPath,
serviceAccountName, isReconciler, endpoints, readyPort, and metricsPort, which also serves its health. */}}
{{- define "cofre.clientPod" -}}
{{- $ := .context -}}
{{- $hasSecret := include "cofre.hasSecret" $.Values.auth.client -}}
{{- $s3 := ternary (include "cofre.s3Environment" $) "" (eq .name "backup") -}}
{{- $own := dict (printf "%s-client" (include "cofre.name" $)) "true" -}}
{{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" (toString .metricsPort) -}}
{{- $requests := ternary (dict "cpu" "10m" "memory" "24Mi") (dict "cpu" "50m" "memory" "64Mi") (all .isReconciler) -}}
{{- /* The reconciler has no emptyDir, which would stop "kubectl drain". */ -}}
{{- $hasTmp := not .isReconciler -}}
metadata: {{- include "cofre.jobMetadata" (list $ .name $own (ternary $scrape dict (all .metricsPort $.Values.metrics.enabled))) | nindent 2 }}
spec:
  {{- with include "cofre.imagePullSecrets" $ }}{{ . | trim | nindent 2 }}{{ end }}
  {{- with .serviceAccountName }}
  serviceAccountName: {{ toYaml . }}
  {{- end }}
  automountServiceAccountToken: {{ .isReconciler | default false }}
  enableServiceLinks: false
  restartPolicy: {{ .restartPolicy | default "Never" }}
  {{- with include "cofre.podSecurityContext" $ }}
  securityContext: {{- . | nindent 4 }}
  {{- end }}
  {{- range $key := list "dnsPolicy" "dnsConfig" "nodeSelector" "tolerations" }}
  {{- with get $.Values $key }}
  {{- dict $key . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  containers:
    - name: {{ .name }}
      image: {{ include "cofre.image" $ }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      command: {{- toYaml .command | nindent 8 }}
      {{- with print (include "cofre.clientEnvironment" (list $ (.endpoints | default (include "cofre.url" $)))) $s3 }}
      env: {{- . | trim | nindent 8 }}
      {{- end }}
      {{- with .envFrom }}
      envFrom:
        - secretRef: { name: {{ toYaml . }} }
      {{- end }}
      {{- with .metricsPort }}
      ports:
        - { name: metrics, containerPort: {{ . }}, protocol: TCP }
      readinessProbe:
        httpGet: { path: /health, port: {{ . }} }
      {{- end }}
      {{- with .readyPort }}
      readinessProbe:
        httpGet: { path: /ready, port: {{ . }} }
        periodSeconds: 2
        timeoutSeconds: 8
        failureThreshold: 1
      {{- end }}
      resources: {{- $.Values.backup.resources | default (merge (dict "requests" $requests) ($.Values.resources | default dict)) | toYaml | nindent 8 }}
      {{- with include "cofre.containerSecurityContext" $ }}
      securityContext: {{- . | nindent 8 }}
      {{- end }}
      {{- if or $hasTmp $hasSecret }}
      volumeMounts:
        {{- if $hasTmp }}
        - { name: tmp, mountPath: /tmp }
        {{- end }}
        {{- if $hasSecret }}
        - { name: client-certificates, mountPath: /certificates/client, readOnly: true }
        {{- end }}
        {{- if $s3 }}
        - { name: s3-ca, mountPath: /certificates/s3, readOnly: true }
        {{- end }}
        {{- if .claim }}
        - { name: claim, mountPath: {{ .mountPath }} }
        {{- end }}
  volumes:
    {{- if $hasTmp }}
    # Where a backup lies until it is encrypted or uploaded.
    - { name: tmp, emptyDir: {} }
    {{- end }}
    {{- if $hasSecret }}
    - name: client-certificates
      secret: { secretName: {{ toYaml $.Values.auth.client.existingSecret }}, defaultMode: 0440 }
    {{- end }}
    {{- if $s3 }}
    {{- include "cofre.s3Volume" $ | nindent 4 }}
    {{- end }}
    {{- if .claim }}
    - name: claim
      persistentVolumeClaim: { claimName: {{ toYaml .claim }} }
    {{- end }}
  {{- end }}
{{- end -}}

{{/* The environment variables of a node's container. */}}
{{- define "cofre.nodeEnvironment" -}}
{{- $name := include "cofre.name" . -}}
{{- $start := .Values.startFromSnapshot -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      apiVersion: v1
      fieldPath: metadata.name
- name: ETCD_INITIAL_CLUSTER
  valueFrom:
    configMapKeyRef:
      name: {{ toYaml $name }}
      key: initial-cluster
{{- if include "cofre.hasReconciler" . }}
- name: COFRE_POSSIBLE_MEMBERS
  valueFrom:
    configMapKeyRef:
      name: {{ toYaml $name }}
      key: possible-members
      optional: true
{{- end }}
# For cofrectl in this pod, whose own file system is read-only.
- { name: TMPDIR, value: /var/lib/cofre }
{{- if and (not .Values.auth.peer.secureTransport) (include "cofre.allowsPlaintext" .) }}
- name: ETCD_PEER_ALLOW_PLAINTEXT
  value: "true"
{{- end }}
{{- with .Values.witness }}
- { name: ETCD_WITNESS, value: {{ toYaml . }} }
{{- end }}
{{- with .Values.standbyOf }}
- name: COFRE_STANDBY_OF
  value: {{ join "," . | quote }}
{{- end }}
{{- include "cofre.s3Environment" . }}
{{- if $start.enabled }}
{{ include "cofre.restoreEnvironment" . }}
{{- end }}
{{- if .Values.auth.rbac.create }}
- name: COFRE_USERS
  value: "on"
{{- end }}
{{- if .Values.auth.rbac.memberCertAuth }}
# Only --auth-file reads it: without ETCDCTL_USER, nothing logs in.
{{ include "cofre.passwordEnvironment" . }}
{{- end }}
{{- if .Values.auth.rbac.usersSecret }}
{{- if not .Values.auth.rbac.create }}{{ fail "auth.rbac.usersSecret requires auth.rbac.create=true" }}{{ end }}
- { name: ETCD_AUTH_FILE, value: /certificates/users/users.yaml }
{{- end }}
{{- /* For etcdctl in a pod, and for nodes that repair their cluster. */}}
{{- $own := printf "https://$(POD_NAME).%s:2379" (include "cofre.domain" .) }}
{{- with include "cofre.clientEnvironment" (list . (ternary $own "" .Values.auth.client.secureTransport)) }}{{ . | trim | nindent 0 }}{{ end }}
{{- end -}}
