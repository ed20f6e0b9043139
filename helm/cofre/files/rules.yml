# Alerting rules for cofre and etcd clusters. Used by Prometheus (rule_files), by the "monitoring"
# profile in compose.yml, and by the chart.
# Members with the same job label, and the same namespace if they have one, are treated as one
# cluster. When Prometheus discovers pods by their annotations, they all get the same job label, so
# the chart's cofre_cluster label distinguishes the clusters.
groups:
  - name: cofre
    rules:
      - alert: CofreNoLeader
        # A standby without a leader may only be cut off, which CofreFinding reports.
        expr: max by (namespace, job, cofre_cluster) (etcd_server_has_leader unless etcd_server_is_learner == 1) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} has no leader and cannot accept writes"
          description: >-
            Quorum is lost. Start the members that are down, and check the network
            between the members.

      - alert: CofreMemberDown
        # etcd still reports removed members as inactive, with
        # etcd_network_known_peers at 0.
        expr: >-
          max by (namespace, job, cofre_cluster, Remote) (etcd_network_active_peers) == 0
          unless max by (namespace, job, cofre_cluster, Remote) (etcd_network_known_peers) == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.Remote }} of {{ or $labels.cofre_cluster $labels.job }} is unreachable from all other members"
          description: >-
            Run `cofrectl member list` to identify the member. Check its log to see
            why it exited or which peers it cannot reach.

      - alert: CofreNodeSilent
        expr: up == 0 and on (job, instance) last_over_time(etcd_server_id[1d])
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} of {{ or $labels.cofre_cluster $labels.job }} cannot be scraped"
          description: The node is down, or Prometheus cannot reach it.

      - alert: CofreQuorumAtRisk
        # The first part is for cofre, and ignores standbys. The second is for etcd, which does not
        # report its fault tolerance.
        expr: >-
          max by (namespace, job, cofre_cluster) (cofre_tolerated_failures unless etcd_server_is_learner == 1) <= 0
          and on (namespace, job, cofre_cluster) (
          max by (namespace, job, cofre_cluster, Remote) (etcd_network_active_peers unless on (job, instance) etcd_server_is_learner == 1) == 0
          unless on (namespace, job, cofre_cluster, Remote) label_replace(cofre_standby_lag_seconds, "Remote", "$1", "member_id", "(.*)"))
          or
          max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_active_peers))
          <= floor(max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_known_peers)) / 2)
          and
          max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_active_peers)) + 1
          < max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_known_peers))
          unless on (namespace, job, cofre_cluster) cofre_tolerated_failures
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} will lose quorum if one more member fails"
          description: >-
            Restart the members that are down. If a member is permanently lost, remove
            it with `cofrectl member remove` and let a new member join.

      - alert: CofreWitnessUnavailable
        expr: cofre_witness_available == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} will lose quorum if a member fails"
          description: >-
            {{ $labels.instance }} cannot reach the witness storage, or
            found no state there. Check its log for the cause.

      # The lag of a standby that does not respond keeps growing.
      - alert: CofreStandbyBehind
        expr: max by (namespace, job, cofre_cluster, member_id) (cofre_standby_lag_seconds) > 10
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "Standby {{ $labels.member_id }} of {{ or $labels.cofre_cluster $labels.job }} is {{ $value | humanizeDuration }} behind"
          description: >-
            If the main site is lost, writes from that time may be lost. Check that the
            standby is running, its disk, and the network between the sites.

      # Findings that have their own alert are excluded.
      - alert: CofreFinding
        expr: >-
          max by (namespace, job, cofre_cluster, finding, severity) (cofre_findings{severity!="info",
          finding!~"no_leader|no_majority|member_down|member_slow|standby_behind|witness_unavailable|certificate|prefix_quota"}) > 0
        for: 5m
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} reports a problem: {{ $labels.finding }}"
          description: >-
            Run `cofrectl endpoint health --cluster` to see the cause, the impact
            and how to fix it.

      - alert: CofreStoreDamaged
        expr: cofre_store_damaged > 0 or time() - (cofre_store_mended_timestamp_seconds > 0) < 86400
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has corrupted the store of {{ or $labels.cofre_cluster $labels.job }}"
          description: >-
            The member automatically fetches a new store from the other members. Its log
            shows what was corrupted and what it is waiting for. Check the disk, because
            the problem is likely to recur.

      - alert: CofreLeaderChanges
        # A standby counts a change whenever it reconnects.
        expr: >-
          max by (namespace, job, cofre_cluster)
          (increase(etcd_server_leader_changes_seen_total[15m]) unless etcd_server_is_learner == 1) >= 4
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} had {{ $value | humanize }} leader changes in 15 minutes"
          description: >-
            Members are losing contact with each other, or a slow disk or CPU is
            keeping them from responding in time.

      # Each member reports on all members, so `instance` would identify the wrong one.
      - alert: CofreSlowMember
        # Writes do not wait for a standby, which is expected to be far away.
        expr: >-
          max by (namespace, job, cofre_cluster, name, cause) (cofre_member_slow_seconds
          unless on (namespace, job, cofre_cluster, member) label_replace(cofre_standby_lag_seconds, "member", "$1", "member_id", "(.*)")) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.name }} is slow; cause: {{ $labels.cause }}, {{ $value | humanizeDuration }}"
          description: >-
            The value is the member's WAL fsync latency (disk), the length of a process
            pause (stall), or the round-trip time from the leader (network).

      - alert: CofreSlowLog
        expr: >-
          histogram_quantile(0.99, sum by (namespace, job, cofre_cluster, instance, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "WAL fsync on {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          description: >-
            Every write waits for the disks of a majority of members. Move the WAL
            (`--wal-dir`) to a faster or dedicated disk.

      - alert: CofreSlowStore
        expr: >-
          histogram_quantile(0.99, sum by (namespace, job, cofre_cluster, instance, le)
          (rate(etcd_disk_backend_commit_duration_seconds_bucket[10m]))) > 4
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Store commits on {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: >-
            Requests do not wait for commits, but changes accumulate in memory, and a
            restart has more to replay.

      - alert: CofreQuotaNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.9
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The store on {{ $labels.instance }} is using {{ $value | humanizePercentage }} of its quota"
          description: >-
            At 100%, the cluster rejects writes. Compact old revisions
            (`--auto-compaction-retention`), run `cofrectl defrag --cluster`, or
            raise `--quota-backend-bytes`.

      - alert: CofrePrefixQuotaNearlyFull
        expr: max by (namespace, job, cofre_cluster) (cofre_prefix_quota_highest_ratio) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A prefix in {{ or $labels.cofre_cluster $labels.job }} is using {{ $value | humanizePercentage }} of its quota"
          description: >-
            At 100%, writes that increase its usage are rejected. Run
            `cofrectl quota list` to find the prefix.

      - alert: CofreFragmented
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes / etcd_mvcc_db_total_size_in_bytes < 0.4
          and etcd_mvcc_db_total_size_in_bytes > 268435456
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the database size on {{ $labels.instance }} is in use"
          description: "Run `cofrectl defrag --cluster` to reclaim the unused space. The cluster stays available."

      - alert: CofreLearnerStuck
        # A standby is a learner permanently. It reports its own lag once it has caught up.
        expr: >-
          etcd_server_is_learner == 1 unless on (job, instance) (cofre_standby_lag_seconds
          and on (job, instance, member_id) label_replace(etcd_server_id, "member_id", "$1", "server_id", "(.*)"))
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been a learner for an hour"
          description: >-
            Learners cannot vote. Once it has caught up, run `cofrectl member promote`
            to make it a voting member. If it is a standby, it has never caught up; check its log.

      - alert: CofreCertificateEnds
        expr: cofre_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.side }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: >-
            Renew it with `cofrectl cert renew`. The node loads the new file
            without a restart.

      - alert: CofreHookFailing
        expr: cofre_hook_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The target of webhook {{ $labels.hook }} is not accepting changes"
          description: >-
            Run `cofrectl hook list` to see why. No changes are lost; they will all
            be delivered later.

      - alert: CofreBackupTooOld
        expr: time() - cofre_backup_newest_timestamp_seconds > 2 * cofre_backup_interval_seconds + 300
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The newest backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          description: >-
            Check the log of `cofrectl backup save` for errors.
