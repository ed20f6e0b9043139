{{/* The CronJob's pods exit before Prometheus can scrape them, so the time of the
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
    description: Check the log of the CronJob's most recent pod for errors.
{{- end -}}

{{/* The rule in rules.yml uses the metrics of the Deployment's pod, so it cannot fire when
there is no pod. The labels of those metrics are known only when they are scraped through the
chart's ServiceMonitor. */}}
{{- define "cofre.followRule" -}}
{{- $name := printf "%s-backup" (include "cofre.name" .) -}}
- alert: CofreBackupTooOld
  expr: absent(cofre_backup_interval_seconds{namespace="{{ .Release.Namespace }}",service="{{ $name }}"})
  for: 15m
  labels: { severity: critical, deployment: {{ toYaml $name }} }
  annotations:
    summary: "{{ $name }} has served no metrics for 15 minutes, so backups are probably not being taken"
    description: "Run `kubectl describe deployment {{ $name }}` and check the log of its pod."
{{- end -}}
