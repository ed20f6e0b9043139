{{/* The CronJob's pods end before Prometheus could read their metrics, so the time of the
last backup comes from kube-state-metrics. */}}
{{- define "cofre.backupRule" -}}
{{- $name := include "cofre.cronJobName" (list (include "cofre.name" .) "backup") -}}
{{- $job := printf `{namespace="%s",cronjob="%s"}` .Release.Namespace $name -}}
- alert: CofreBackupTooOld
  expr: >-
    time() - (kube_cronjob_status_last_successful_time{{ $job }} or kube_cronjob_created{{ $job }})
    > 2 * (kube_cronjob_next_schedule_time{{ $job }} - kube_cronjob_status_last_schedule_time{{ $job }}) + 300
  for: 5m
  labels: { severity: critical, cronjob: {{ toYaml $name }} }
  annotations:
    summary: "{{ `The newest backup of {{ $labels.cronjob }} is {{ $value | humanizeDuration }} old` }}"
    description: The log of the CronJob's last pod says what fails.
{{- end -}}

{{/* The rule of rules.yml reads the metrics of the Deployment's pod, and is silent while there is
none. Only the chart's ServiceMonitor gives them labels that are known here. */}}
{{- define "cofre.followRule" -}}
{{- $name := printf "%s-backup" (include "cofre.name" .) -}}
- alert: CofreBackupTooOld
  expr: absent(cofre_backup_interval_seconds{namespace="{{ .Release.Namespace }}",service="{{ $name }}"})
  for: 15m
  labels: { severity: critical, deployment: {{ toYaml $name }} }
  annotations:
    summary: "{{ $name }} has served no metrics for 15 minutes, so it probably makes no backups"
    description: "`kubectl describe deployment {{ $name }}` and the log of its pod say why."
{{- end -}}
