# promtool test rules: the chart's backups with backup.follow, with the labels that its
# ServiceMonitor gives them. rules.yml beside this file has the rules that the chart renders.
rule_files: [rules.yml]
evaluation_interval: 1m

tests:
  - name: each backup succeeds
    interval: 1m
    input_series:
      - { series: 'cofre_backup_newest_timestamp_seconds{namespace="ns",service="t-cofre-backup"}', values: 0+60x180 }
      - { series: 'cofre_backup_interval_seconds{namespace="ns",service="t-cofre-backup"}', values: 3600x180 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3h, exp_samples: [] }
  - name: the pod runs, and its backups fail
    interval: 1m
    input_series:
      - { series: 'cofre_backup_newest_timestamp_seconds{namespace="ns",service="t-cofre-backup"}', values: 0x180 }
      - { series: 'cofre_backup_interval_seconds{namespace="ns",service="t-cofre-backup"}', values: 3600x180 }
    promql_expr_test: &fires
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - { labels: '{alertname="CofreBackupTooOld",service="t-cofre-backup"}', value: 1 }
  - name: the pod is gone
    interval: 1m
    input_series:
      - { series: 'cofre_backup_newest_timestamp_seconds{namespace="ns",service="t-cofre-backup"}', values: 0+60x150 }
      - { series: 'cofre_backup_interval_seconds{namespace="ns",service="t-cofre-backup"}', values: 3600x150 }
    promql_expr_test: *fires
