{{- include "cofre.settle" . -}}
{{- $name := include "cofre.name" . }}
{{- $follows := all .Values.backup.enabled .Values.backup.follow }}
{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
{{- range $component := ternary (list "peers" "backup") (list "peers") $follows }}
{{- $isBackup := eq $component "backup" }}
{{- with $.Values.metrics.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ ternary (printf "%s-backup" $name) $name $isBackup | toYaml }}
  namespace: {{ .namespace | default $.Release.Namespace | toYaml }}
  labels: {{- include "cofre.labelsAnd" (list $ .additionalLabels) | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  namespaceSelector:
    matchNames: [{{ toYaml $.Release.Namespace }}]
  selector:
    matchLabels:
      {{- include "cofre.selector" $ | nindent 6 }}
      {{- include "cofre.clusterLabel" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
  endpoints:
    - port: {{ ternary "metrics" "client" (or $isBackup (ne "" (include "cofre.hasMetricsPort" $))) }}
      interval: {{ .interval }}
      {{- with .scrapeTimeout }}
      scrapeTimeout: {{ . }}
      {{- end }}
      {{- range $key, $rules := pick . "relabelings" "metricRelabelings" }}
      {{- with $rules }}
      {{ $key }}:
        {{- range . }}
        {{- list (merge dict . (dict "action" "replace")) | toYaml | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- end }}
---
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ toYaml $name }}
  namespace: {{ .namespace | default $.Release.Namespace | toYaml }}
  labels: {{- include "cofre.labelsAnd" (list $ .additionalLabels) | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  {{- $.Files.Get "files/rules.yml" | nindent 2 }}
  {{- if and $.Values.backup.enabled (or (not $follows) $.Values.metrics.serviceMonitor.enabled) }}
    - name: {{ $name }}-backup
      rules: {{- include (ternary "cofre.followRule" "cofre.backupRule" $follows) $ | nindent 8 }}
  {{- end }}
  {{- with .rules }}
    - name: {{ $name }}-own
      rules: {{- toYaml . | nindent 8 }}
  {{- end }}
---
{{- end }}
{{- end }}
{{- with .Values.metrics.dashboard }}
{{- if .enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ .namespace | default $.Release.Namespace | toYaml }}
  labels: {{- include "cofre.labelsAnd" (list $ .labels) | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
data:
  {{ $name }}.json: {{- $.Files.Get "files/dashboard.json" | toYaml | indent 1 }}
{{- end }}
{{- end }}
