# When somebody has to look at a cluster of cofre or etcd. For Prometheus
# (rule_files), for compose.yml's profile "monitoring", and for the chart.
# Members with the same job, and the same namespace if they have one, are one
# cluster. A Prometheus that finds pods by their annotations gives all of them one
# job; there the chart's label cofre_cluster tells clusters apart.
groups:
  - name: cofre
    rules:
      - alert: CofreNoLeader
        expr: max by (namespace, job, cofre_cluster) (etcd_server_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} has no leader: nothing can be written"
          description: >-
            No majority of the members reaches each other. Start those that are
            down, and check the network between them.

      - alert: CofreMemberDown
        # etcd still reports removed members as inactive, with
        # etcd_network_known_peers at 0.
        expr: >-
          max by (namespace, job, cofre_cluster, Remote) (etcd_network_active_peers) == 0
          unless max by (namespace, job, cofre_cluster, Remote) (etcd_network_known_peers) == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "No member of {{ or $labels.cofre_cluster $labels.job }} hears member {{ $labels.Remote }}"
          description: >-
            `cofrectl member list` shows which one it is. Its log says why it
            ended or whom it cannot reach.

      - alert: CofreNodeSilent
        expr: up == 0 and on (job, instance) last_over_time(etcd_server_id[1d])
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} of {{ or $labels.cofre_cluster $labels.job }} gives no metrics"
          description: The node is down, or Prometheus cannot reach it.

      - alert: CofreQuorumAtRisk
        expr: >-
          max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_active_peers))
          <= floor(max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_known_peers)) / 2)
          and
          max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_active_peers)) + 1
          < max by (namespace, job, cofre_cluster) (sum by (namespace, job, cofre_cluster, instance) (etcd_network_known_peers))
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} stops when one more member is lost"
          description: >-
            Bring the members back that are down. One that is gone for good is
            replaced: `cofrectl member remove`, and a new one joins.

      - alert: CofreWitnessUnavailable
        expr: cofre_witness_available == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} stops when one of its members is lost"
          description: >-
            {{ $labels.instance }} does not reach the storage of the witness, or
            finds no state there. Its log has the cause.

      # Findings for which another rule exists are left out.
      - alert: CofreFinding
        expr: >-
          max by (namespace, job, cofre_cluster, finding, severity) (cofre_findings{severity!="info",
          finding!~"no_leader|no_majority|member_down|member_slow|witness_unavailable|certificate|prefix_quota"}) > 0
        for: 5m
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} has the finding {{ $labels.finding }}"
          description: >-
            `cofrectl endpoint health --cluster` prints its cause, its consequence
            and the remedy.

      - alert: CofreStoreDamaged
        expr: cofre_store_damaged > 0 or time() - (cofre_store_mended_timestamp_seconds > 0) < 86400
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has damaged the store of {{ or $labels.cofre_cluster $labels.job }}"
          description: >-
            A member gets a new store from the others by itself; its log says what
            was damaged, and what it waits for. Check the disk: it will do it again.

      - alert: CofreLeaderChanges
        expr: max by (namespace, job, cofre_cluster) (increase(etcd_server_leader_changes_seen_total[15m])) >= 4
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.cofre_cluster $labels.job }} changed its leader {{ $value | humanize }} times in 15 minutes"
          description: >-
            Members lose each other, or a disk or processor keeps them from
            answering in time.

      # Each member reports all, so `instance` would name the wrong one.
      - alert: CofreSlowMember
        expr: max by (namespace, job, cofre_cluster, name, cause) (cofre_member_slow_seconds) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.name }} is slow; cause: {{ $labels.cause }}, {{ $value | humanizeDuration }}"
          description: >-
            The time is that of a sync of its log (disk), of a pause of its
            process (stall), or of a round trip from the leader (network).

      - alert: CofreSlowLog
        expr: >-
          histogram_quantile(0.99, sum by (namespace, job, cofre_cluster, instance, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a sync of the log"
          description: >-
            Writes wait for the disks of a majority. Give the log (`--wal-dir`) a
            faster disk, or one that it shares with nobody.

      - alert: CofreSlowStore
        expr: >-
          histogram_quantile(0.99, sum by (namespace, job, cofre_cluster, instance, le)
          (rate(etcd_disk_backend_commit_duration_seconds_bucket[10m]))) > 4
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizeDuration }} for a commit to its store"
          description: >-
            No request waits for this, but changes gather in memory, and a
            restart has more to read.

      - alert: CofreQuotaNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.9
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The store of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its quota"
          description: >-
            At 100 % the cluster refuses writes. Compact the history
            (`--auto-compaction-retention`), run `cofrectl defrag --cluster`, or
            raise `--quota-backend-bytes`.

      - alert: CofrePrefixQuotaNearlyFull
        expr: max by (namespace, job, cofre_cluster) (cofre_prefix_quota_highest_ratio) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A prefix of {{ or $labels.cofre_cluster $labels.job }} uses {{ $value | humanizePercentage }} of its quota"
          description: >-
            At 100 % the writes that enlarge it are refused. `cofrectl quota list`
            names the prefix.

      - alert: CofreFragmented
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes / etcd_mvcc_db_total_size_in_bytes < 0.4
          and etcd_mvcc_db_total_size_in_bytes > 268435456
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the store's file of {{ $labels.instance }} is in use"
          description: "`cofrectl defrag --cluster` gives the rest back, while the cluster serves."

      - alert: CofreLearnerStuck
        expr: etcd_server_is_learner == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been a learner for an hour"
          description: >-
            It has no vote. `cofrectl member promote` makes it a voter once it has
            caught up.

      - alert: CofreCertificateEnds
        expr: cofre_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.side }} certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: >-
            `cofrectl cert renew` gives it more time; the node takes the new file
            without a restart.

      - alert: CofreHookFailing
        expr: cofre_hook_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The target of the webhook {{ $labels.hook }} accepts no changes"
          description: >-
            `cofrectl hook list` shows the reason. No change is lost; the target
            gets all of them later.

      - alert: CofreBackupTooOld
        expr: time() - cofre_backup_newest_timestamp_seconds > 2 * cofre_backup_interval_seconds + 300
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The newest backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          description: >-
            The log of `cofrectl backup save` says what fails.
