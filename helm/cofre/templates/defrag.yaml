{{- include "cofre.settle" . -}}
{{- if .Values.defrag.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "cofre.cronJobName" (list (include "cofre.name" .) "defrag") }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
spec:
  schedule: {{ .Values.defrag.cronjob.schedule | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        {{- include "cofre.clientPod" (dict "context" . "name" "defrag" "command" (list "cofrectl" "defrag" "--cluster")) | nindent 8 }}
{{- end }}
