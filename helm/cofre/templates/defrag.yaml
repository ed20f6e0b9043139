{{- include "cofre.settle" . -}}
{{- if .Values.defrag.enabled }}
{{- $pod := dict "context" . "name" "defrag" "command" (list "cofrectl" "defrag" "--cluster") }}
{{- /* On a standby, --cluster would include the main site. */}}
{{- if .Values.standbyOf }}
{{- $urls := list }}
{{- range until (int .Values.replicas) }}
{{- $urls = append $urls (printf "%s://%s-%d.%s:2379" (include "cofre.scheme" $.Values.auth.client) (include "cofre.name" $) . (include "cofre.domain" $)) }}
{{- end }}
{{- $_ := set (set $pod "command" (list "cofrectl" "defrag")) "endpoints" (join "," $urls) }}
{{- end }}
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
      {{- include "cofre.jobLimits" (list $ 2) | nindent 6 }}
      template:
        {{- include "cofre.clientPod" $pod | nindent 8 }}
{{- end }}
