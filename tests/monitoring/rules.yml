# promtool test rules: a cluster that is well, and one fault at a time. Each
# test names all alerts that fire at the end, so that none fires for another's
# reason.
rule_files: [../../helm/cofre/files/rules.yml]
evaluation_interval: 1m

tests:
  - name: all is well
    interval: 1m
    input_series:
      - { series: 'up{job="cofre",instance="a"}', values: 1x150 }
      - { series: 'etcd_server_id{job="cofre",instance="a",server_id="a"}', values: 1x150 }
      - { series: 'etcd_server_has_leader{job="cofre",instance="a"}', values: 1x150 }
      - { series: 'etcd_server_is_learner{job="cofre",instance="a"}', values: 0x150 }
      - { series: 'etcd_server_leader_changes_seen_total{job="cofre",instance="a"}', values: 1x150 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="cofre",instance="a",le="0.004"}', values: 0+100x150 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="cofre",instance="a",le="+Inf"}', values: 0+100x150 }
      - { series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="cofre",instance="a",le="0.032"}', values: 0+10x150 }
      - { series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="cofre",instance="a",le="+Inf"}', values: 0+10x150 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="cofre",instance="a"}', values: 1000000000x150 }
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="cofre",instance="a"}', values: 900000000x150 }
      - { series: 'etcd_server_quota_backend_bytes{job="cofre",instance="a"}', values: 2147483648x150 }
      - { series: 'cofre_certificate_expiry_timestamp_seconds{job="cofre",instance="a",side="peer"}', values: 31536000x150 }
      - { series: 'cofre_backup_newest_timestamp_seconds{job="cofre-backup",instance="b"}', values: 0+60x150 }
      - { series: 'cofre_backup_interval_seconds{job="cofre-backup",instance="b"}', values: 3600x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Local="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Local="a",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="b",Local="b",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="b",Local="b",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="c",Local="c",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="c",Local="c",Remote="b"}', values: 1x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: []
  - name: a damaged store that nobody mends, one that was mended, and one long ago
    interval: 1m
    input_series:
      - { series: 'cofre_store_damaged{job="cofre",instance="a"}', values: 1x1600 }
      - { series: 'cofre_store_damaged{job="cofre",instance="b"}', values: 0x1600 }
      - { series: 'cofre_store_mended_timestamp_seconds{job="cofre",instance="b"}', values: 90000x1600 }
      - { series: 'cofre_store_mended_timestamp_seconds{job="cofre",instance="c"}', values: 60x1600 }
      - { series: 'cofre_store_mended_timestamp_seconds{job="cofre",instance="d"}', values: 0x1600 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 26h
        exp_samples:
          - { labels: '{alertname="CofreStoreDamaged",instance="a"}', value: 1 }
          - { labels: '{alertname="CofreStoreDamaged",instance="b"}', value: 1 }
  - name: a finding, one that is information, and one with a rule of its own
    interval: 1m
    input_series:
      - { series: 'cofre_findings{job="cofre",instance="a",finding="witness_not_set",severity="warning"}', values: 1x20 }
      - { series: 'cofre_findings{job="cofre",instance="b",finding="witness_not_set",severity="warning"}', values: 1x20 }
      - { series: 'cofre_findings{job="cofre",instance="a",finding="quota",severity="warning"}', values: 0x20 }
      - { series: 'cofre_findings{job="cofre",instance="a",finding="open_access",severity="info"}', values: 1x20 }
      - { series: 'cofre_findings{job="cofre",instance="a",finding="member_down",severity="warning"}', values: 1x20 }
    promql_expr_test:
      - expr: count by (alertname, finding, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="CofreFinding",finding="witness_not_set",severity="warning"}', value: 1 }
  - name: no leader
    interval: 1m
    input_series:
      - { series: 'etcd_server_has_leader{job="cofre",instance="a"}', values: 1x20 0x130 }
      - { series: 'etcd_server_has_leader{job="cofre",instance="b"}', values: 1x20 0x130 }
      - { series: 'etcd_server_has_leader{job="cofre",instance="c"}', values: 1x20 0x130 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreNoLeader"}', value: 1 }
  - name: a cluster without a leader beside one that has one, with one job for both
    interval: 1m
    input_series:
      - { series: 'etcd_server_has_leader{job="pods",namespace="n",instance="a",cofre_cluster="one"}', values: 1x150 }
      - { series: 'etcd_server_has_leader{job="pods",namespace="n",instance="b",cofre_cluster="two"}', values: 0x150 }
    alert_rule_test:
      - eval_time: 2h
        alertname: CofreNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: pods, namespace: n, cofre_cluster: two }
            exp_annotations:
              summary: "two has no leader and cannot accept writes"
              description: >-
                Quorum is lost. Start the members that are down, and check the network
                between the members.
  - name: one of three does not see the leader
    interval: 1m
    input_series:
      - { series: 'etcd_server_has_leader{job="cofre",instance="a"}', values: 0x150 }
      - { series: 'etcd_server_has_leader{job="cofre",instance="b"}', values: 1x150 }
      - { series: 'etcd_server_has_leader{job="cofre",instance="c"}', values: 1x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: []
  - name: a member that nobody hears, of three
    interval: 1m
    input_series:
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Local="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Local="a",Remote="c"}', values: 0x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="b",Local="b",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="b",Local="b",Remote="c"}', values: 0x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="c",Local="c",Remote="a"}', values: _x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="c",Local="c",Remote="b"}', values: _x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreMemberDown"}', value: 1 }
          - { labels: '{alertname="CofreQuorumAtRisk"}', value: 1 }
  - name: a member that one of the others hears
    interval: 1m
    input_series:
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Local="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Local="a",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Local="a",Remote="c"}', values: 0x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="b",Local="b",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="b",Local="b",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="b",Local="b",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="c",Local="c",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="c",Local="c",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="c",Local="c",Remote="b"}', values: 1x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: []
  - name: an etcd that still names a removed member
    interval: 1m
    input_series:
      - { series: 'etcd_network_known_peers{job="etcd",instance="a",Local="a",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="etcd",instance="a",Local="a",Remote="b"}', values: 1x20 0x130 }
      - { series: 'etcd_network_active_peers{job="etcd",instance="a",Local="a",Remote="b"}', values: 1x20 0x130 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: []
  - name: a node that was there gives no metrics
    interval: 1m
    input_series:
      - { series: 'up{job="cofre",instance="a"}', values: 1x20 0x130 }
      - { series: 'etcd_server_id{job="cofre",instance="a",server_id="a"}', values: 1x20 _x130 }
      - { series: 'up{job="web",instance="w"}', values: 0x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreNodeSilent"}', value: 1 }
  - name: the leader changes all the time
    interval: 1m
    input_series:
      - { series: 'etcd_server_leader_changes_seen_total{job="cofre",instance="a"}', values: 0+1x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreLeaderChanges"}', value: 1 }
  - name: a slow disk
    interval: 1m
    input_series:
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="cofre",instance="a",le="0.512"}', values: 0+90x150 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="cofre",instance="a",le="1.024"}', values: 0+100x150 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="cofre",instance="a",le="+Inf"}', values: 0+100x150 }
      - { series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="cofre",instance="a",le="4.096"}', values: 0+5x150 }
      - { series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="cofre",instance="a",le="8.192"}', values: 0+10x150 }
      - { series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="cofre",instance="a",le="+Inf"}', values: 0+10x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreSlowLog"}', value: 1 }
          - { labels: '{alertname="CofreSlowStore"}', value: 1 }
  - name: a slow member that two others report
    interval: 1m
    input_series:
      - { series: 'cofre_member_slow_seconds{job="cofre",instance="a",member="2",name="b",cause="disk"}', values: 0.43x150 }
      - { series: 'cofre_member_slow_seconds{job="cofre",instance="c",member="2",name="b",cause="disk"}', values: 0.41x150 }
      - { series: 'cofre_member_slow_seconds{job="cofre",instance="a",member="3",name="c",cause="stall"}', values: 0x117 1 1 }
    alert_rule_test:
      - eval_time: 2h
        alertname: CofreSlowMember
        exp_alerts:
          - exp_labels: { severity: warning, job: cofre, name: b, cause: disk }
            exp_annotations:
              summary: "b is slow; cause: disk, 430ms"
              description: >-
                The value is the member's WAL fsync latency (disk), the length of a process
                pause (stall), or the round-trip time from the leader (network).
  - name: a quota that is nearly full
    interval: 1m
    input_series:
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="cofre",instance="a"}', values: 95x150 }
      - { series: 'etcd_server_quota_backend_bytes{job="cofre",instance="a"}', values: 100x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreQuotaNearlyFull"}', value: 1 }
    alert_rule_test:
      - eval_time: 2h
        alertname: CofreQuotaNearlyFull
        exp_alerts:
          - exp_labels: { severity: critical, job: cofre, instance: a }
            exp_annotations:
              summary: The store on a is using 95% of its quota
              description: >-
                At 100%, the cluster rejects writes. Compact old revisions
                (`--auto-compaction-retention`), run `cofrectl defrag --cluster`, or
                raise `--quota-backend-bytes`.
  - name: no quota
    interval: 1m
    input_series:
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="cofre",instance="a"}', values: 95x150 }
      - { series: 'etcd_server_quota_backend_bytes{job="cofre",instance="a"}', values: 0x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: []
  - name: a file that is mostly empty
    interval: 1m
    input_series:
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="cofre",instance="a"}', values: 1000000000x150 }
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="cofre",instance="a"}', values: 100000000x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreFragmented"}', value: 1 }
  - name: a learner that stays one
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_learner{job="cofre",instance="a"}', values: 1x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreLearnerStuck"}', value: 1 }
  - name: a certificate that ends in ten days
    interval: 1m
    input_series:
      - { series: 'cofre_certificate_expiry_timestamp_seconds{job="cofre",instance="a",side="client"}', values: 864000x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreCertificateEnds"}', value: 1 }
  - name: the target of a webhook that fails
    interval: 1m
    input_series:
      - { series: 'cofre_hook_failing{job="cofre",instance="a",hook="app"}', values: 1x150 }
      - { series: 'cofre_hook_failing{job="cofre",instance="a",hook="other"}', values: 0x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreHookFailing"}', value: 1 }
  - name: a prefix near its quota, reported by two members
    interval: 1m
    input_series:
      - { series: 'cofre_prefix_quota_highest_ratio{job="cofre",instance="a"}', values: 0.8x150 }
      - { series: 'cofre_prefix_quota_highest_ratio{job="cofre",instance="b"}', values: 0.8x150 }
      - { series: 'cofre_findings{job="cofre",instance="a",finding="prefix_quota",severity="warning"}', values: 1x150 }
      - { series: 'cofre_prefix_quota_highest_ratio{job="other",instance="c"}', values: 0.79x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofrePrefixQuotaNearlyFull"}', value: 1 }
  - name: backups that stopped, or never began
    interval: 1m
    input_series:
      - { series: 'cofre_backup_newest_timestamp_seconds{job="cofre-backup",instance="b"}', values: 0x400 }
      - { series: 'cofre_backup_interval_seconds{job="cofre-backup",instance="b"}', values: 3600x400 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4h
        exp_samples:
          - { labels: '{alertname="CofreBackupTooOld"}', value: 1 }
  - name: one of two members does not reach the witness
    interval: 1m
    input_series:
      - { series: 'cofre_witness_available{job="cofre",instance="a"}', values: 0x150 }
      - { series: 'cofre_witness_available{job="cofre",instance="b"}', values: 1x150 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreWitnessUnavailable",instance="a"}', value: 1 }
  - name: a distant standby that keeps up, although it reconnects often
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_learner{job="cofre",instance="s"}', values: 1x150 }
      - { series: 'etcd_server_id{job="cofre",instance="s",server_id="s"}', values: 1x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="s",member_id="s"}', values: 0.4x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="a",member_id="s"}', values: 0.4x150 }
      - { series: 'cofre_member_slow_seconds{job="cofre",instance="a",member="s",name="s",cause="network"}', values: 0.15x150 }
      - { series: 'etcd_server_leader_changes_seen_total{job="cofre",instance="s"}', values: 0+1x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: []
  - name: a standby that is behind, and an ordinary learner that reports its lag
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_learner{job="cofre",instance="l"}', values: 1x150 }
      - { series: 'etcd_server_id{job="cofre",instance="l",server_id="l"}', values: 1x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="l",member_id="s"}', values: 60x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="a",member_id="s"}', values: 60x150 }
      - { series: 'cofre_findings{job="cofre",instance="a",finding="standby_behind",severity="warning"}', values: 1x150 }
    promql_expr_test:
      - expr: count by (alertname, member_id) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreStandbyBehind",member_id="s"}', value: 1 }
          - { labels: '{alertname="CofreLearnerStuck"}', value: 1 }
  - name: standbys that are down do not endanger the quorum
    interval: 1m
    input_series:
      - { series: 'cofre_tolerated_failures{job="cofre",instance="a"}', values: 1x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="a",member_id="s"}', values: 0+60x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="s"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="s"}', values: 0x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="t"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="t"}', values: 0x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="u"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="u"}', values: 0x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreStandbyBehind"}', value: 1 }
          - { labels: '{alertname="CofreMemberDown"}', value: 3 }
  - name: standbys that are up do not hide the loss of a voter
    interval: 1m
    input_series:
      - { series: 'cofre_tolerated_failures{job="cofre",instance="a"}', values: 0x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="a",member_id="s"}', values: 0.2x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="a",member_id="t"}', values: 0.2x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="b"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="c"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="c"}', values: 0x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="s"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="s"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="t"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="t"}', values: 1x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreQuorumAtRisk"}', value: 1 }
          - { labels: '{alertname="CofreMemberDown"}', value: 1 }
  - name: a single voter whose standby is down
    interval: 1m
    input_series:
      - { series: 'cofre_tolerated_failures{job="cofre",instance="a"}', values: 0x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="a",member_id="s"}', values: 0+60x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="a",Remote="s"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="a",Remote="s"}', values: 0x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreStandbyBehind"}', value: 1 }
          - { labels: '{alertname="CofreMemberDown"}', value: 1 }
  - name: a standby that is cut off, with its own Prometheus
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_learner{job="cofre",instance="s"}', values: 1x150 }
      - { series: 'etcd_server_id{job="cofre",instance="s",server_id="s"}', values: 1x150 }
      - { series: 'cofre_tolerated_failures{job="cofre",instance="s"}', values: -1x150 }
      - { series: 'cofre_standby_lag_seconds{job="cofre",instance="s",member_id="s"}', values: 0+60x150 }
      - { series: 'etcd_server_has_leader{job="cofre",instance="s"}', values: 0x150 }
      - { series: 'cofre_findings{job="cofre",instance="s",finding="standby_cut_off",severity="critical"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="s",Remote="s"}', values: 1x150 }
      - { series: 'etcd_network_known_peers{job="cofre",instance="s",Remote="a"}', values: 1x150 }
      - { series: 'etcd_network_active_peers{job="cofre",instance="s",Remote="a"}', values: 0x150 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="CofreStandbyBehind"}', value: 1 }
          - { labels: '{alertname="CofreFinding"}', value: 1 }
          - { labels: '{alertname="CofreMemberDown"}', value: 1 }
