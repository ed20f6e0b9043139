{{- include "cofre.settle" . -}}
{{- with .Values.backup }}
{{- if .enabled }}
{{- $name := include "cofre.name" $ }}
{{- $own := printf "%s-backup" $name }}
{{- $claim := ternary "" (.existingClaim | default $own) (ne .to "") }}
{{- $job := include "cofre.cronJobName" (list $name "backup") }}
{{- $command := list "cofrectl" "backup" "save" (.to | default "/backups") "--keep" (toString .keep) }}
{{- if .compress }}{{ $command = append $command "--compress" }}{{ end }}
{{- range .encryptTo }}{{ $command = append $command (printf "--encrypt-to=%s" .) }}{{ end }}
{{- $pod := dict "context" $ "name" "backup" "claim" $claim "mountPath" "/backups" "envFrom" .existingSecret "serviceAccountName" .serviceAccountName "command" $command }}
{{- if eq $claim $own }}
{{- $found := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $own }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $own }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  # Backups are kept when the release is uninstalled.
  {{- include "cofre.annotations" (list $ (dict "helm.sh/resource-policy" "keep")) }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with include "cofre.storageClass" (list $ .storageClass (get $found "spec")) }}{{ . | trim | nindent 2 }}{{ end }}
  resources:
    requests:
      storage: {{ .size }}
---
{{- if and (not .follow) (ne (get (get $found "status" | default dict) "phase") "Bound") }}
{{- $first := include "cofre.clientPod" (merge (dict "restartPolicy" "OnFailure") $pod) }}
# Takes the first backup immediately: many storage classes bind a claim only when a pod uses it, and
# "helm --wait" waits for that. Jobs are immutable, so each version gets a different name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}-{{ sha256sum $first | trunc 6 }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  # The cluster may need a while to form.
  {{- include "cofre.jobLimits" (list $ 20) | nindent 2 }}
  template:
    {{- $first | nindent 4 }}
---
{{- end }}
{{- end }}
{{- if .follow }}
{{- if $.Values.metrics.serviceMonitor.enabled }}
# For the ServiceMonitor. The pod is not ready while backups fail, which is when its metrics matter.
apiVersion: v1
kind: Service
metadata:
  name: {{ $own }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labelsAnd" (list $ (merge (dict "app.kubernetes.io/component" "backup") (include "cofre.clusterLabel" $ | fromYaml))) | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  clusterIP: None
  {{- include "cofre.ipFamilies" $ }}
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cofre-backup
    app.kubernetes.io/instance: {{ toYaml $.Release.Name }}
    {{ $name }}-client: "true"
  ports:
    - { name: metrics, port: 2382, targetPort: metrics, protocol: TCP }
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $own }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  # Two pods would save the changes twice, and most volumes attach to only one machine.
  strategy: { type: Recreate }
  selector:
    matchLabels:
      app.kubernetes.io/name: cofre-backup
      app.kubernetes.io/instance: {{ toYaml $.Release.Name }}
  template:
    {{- include "cofre.clientPod" (merge (dict "restartPolicy" "Always" "metricsPort" 2382 "command" (concat $pod.command (list "--every" .every "--follow" "--metrics-port=2382"))) $pod) | nindent 4 }}
{{- else }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $job }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  schedule: {{ .schedule | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      {{- include "cofre.jobLimits" (list $ 2) | nindent 6 }}
      template:
        {{- include "cofre.clientPod" $pod | nindent 8 }}
{{- end }}
{{- end }}
{{- end }}
