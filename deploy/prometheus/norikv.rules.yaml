# Prometheus alerting rules. List this file under `rule_files`. The rules assume a scrape job named norikv.
groups:
  - name: norikv
    rules:
      - alert: NoriKVNodeDown
        expr: up{job="norikv"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: Check its log and restart it. Its replicas move to other nodes after replace-after-s.
      - alert: NoriKVRequestsFail
        expr: sum by (job, instance) (rate(norikv_requests_total{status=~"UNAVAILABLE|QUORUM_UNAVAILABLE|COMMIT_TIMEOUT|RESOURCE_EXHAUSTED|CORRUPTION|INTERNAL"}[5m])) > 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanize }} requests per second are failing on {{ $labels.instance }}"
          description: Break norikv_requests_total down by status, and run `norikv status` to check the cluster.
      - alert: NoriKVCopyBehind
        expr: norikv_raft_staleness_max_seconds > 2
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A replica on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: Its group has no leader, or the node cannot keep up. Check for down nodes, then the disk.
      - alert: NoriKVMemberDead
        expr: max by (job) (norikv_cluster_nodes_down or norikv_swim_members{state="dead"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes of the cluster are down"
          description: Restart them (empty, if the disk is lost), or remove them with `norikv decommission`.
      - alert: NoriKVGroupsUnavailable
        expr: max by (job) (norikv_cluster_groups_unavailable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} Raft groups have no working quorum"
          description: Their keys cannot be read or written. Start the nodes that are down. `norikv status` names broken links and stalled disks.
      - alert: NoriKVGroupsUnderReplicated
        expr: max by (job) (norikv_cluster_groups_under_replicated) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} Raft groups are under-replicated"
          description: Start or replace the nodes that are down. `norikv status --cluster` names broken links, and says how many further failures the cluster survives.
      - alert: NoriKVFailureToleranceLow
        expr: min by (job) (norikv_cluster_failure_tolerance) < floor((max by (job) (norikv_cluster_replication_factor) - 1) / 2)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The cluster survives {{ $value }} further node failures, fewer than its replication factor is meant to"
          description: Start or replace the nodes that are down, or wait for the new replicas. `norikv replicas` shows the progress.
      - alert: NoriKVLeaderZoneUnmet
        expr: max by (job) (norikv_cluster_groups_led_elsewhere) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} Raft groups are led outside the preferred zone"
          description: Their requests take longer. `norikv leaders` says why.
      - alert: NoriKVLeaderUnreachable
        expr: norikv_leaders_unreachable > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not ready because it cannot reach Raft leaders"
          description: Open the peer port and the worker-ports in both directions. `norikv status` names the other end.
      - alert: NoriKVJoinStuck
        expr: norikv_join_stuck > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} or one of its workers cannot join the cluster"
          description: Start the other nodes, and open the peer port, the gossip port and the worker-ports between all nodes.
      - alert: NoriKVUdpBlocked
        expr: norikv_udp_blocked_members > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Gossip of {{ $labels.instance }} reaches {{ $value }} members only over TCP"
          description: Healthy nodes can be declared down. Open the gossip port and the worker-ports for UDP.
      - alert: NoriKVZoneAtRisk
        expr: max by (job) (norikv_cluster_zones_at_risk) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The loss of one zone would make keys unavailable"
          description: Start the nodes that are down, give every node a zone, or add a third zone. `norikv status` names the zone.
      - alert: NoriKVNoIntactReplica
        expr: norikv_damaged_replicas{state="no_copy"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} Raft groups are damaged on {{ $labels.instance }} and have no intact replica"
          description: Some keys cannot be read. Keep the data directories. Save the readable keys with `norikv export --salvage`, or restore a backup with `norikv restore`.
      - alert: NoriKVRepairStuck
        expr: sum by (job, instance) (norikv_damaged_replicas{state!="no_copy"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} damaged replicas on {{ $labels.instance }} have not been repaired"
          description: Run `norikv status` to see what the repair is waiting for. Do not stop another node meanwhile.
      - alert: NoriKVSnapshotNoRoom
        expr: max_over_time(norikv_snapshots_without_room[2m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} needs a snapshot and has no room for it"
          description: Run `norikv status` for the cause. Enlarge its disk, keep its data, and do not stop another node.
      # Unlike increase(), this also catches a repair between the start of a node and its first scrape.
      - alert: NoriKVReplicaRepaired
        expr: norikv_repairs_total > 0 unless norikv_repairs_total == norikv_repairs_total offset 1h
        labels: { severity: warning }
        annotations:
          summary: "Damaged replicas were rebuilt on {{ $labels.instance }}"
          description: No data was lost. Check the host's disk and memory, and replace the node if this recurs.
      - alert: NoriKVReplicaDiverged
        expr: norikv_diverged_replicas > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} differ from the other replicas of their groups"
          description: Reads may return wrong values. Run `norikv check --repair`.
      - alert: NoriKVScrubFails
        expr: increase(norikv_scrub_passes_total{result="failed"}[10m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The scrub on {{ $labels.instance }} keeps failing"
          description: Corruption can go unnoticed. The node's log has the cause.
      - alert: NoriKVClockSkew
        expr: abs(norikv_clock_skew_seconds) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: The node does not lead Raft groups until its clock is corrected. Synchronize it with NTP.
      - alert: NoriKVLeadersMove
        expr: sum by (job) (rate(norikv_raft_leader_changes_total[10m])) * 600 > 100 and on (job) min by (job) (time() - process_start_time_seconds{job="norikv"}) > 900
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Raft leaders are changing frequently
          description: >-
            Check the network, fsync latency and event loop lag of all nodes. If their logs show that the leaders keep
            spreading and gathering, set leader-placement to spread.
      - alert: NoriKVDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(norikv_wal_fsync_duration_seconds_bucket[5m]))) > 0.02
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "WAL fsync p99 latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: Slow fsyncs delay writes. Check for other processes that use the disk, or use a faster disk.
      - alert: NoriKVDiskStalled
        expr: norikv_disk_stalled_seconds > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A WAL write on {{ $labels.instance }} has not completed for {{ $value | humanizeDuration }}"
          description: Check the data volume and the kernel log. Replace the node if the disk does not recover.
      - alert: NoriKVDiskFills
        expr: norikv_disk_free_bytes / (norikv_disk_free_bytes + norikv_disk_used_bytes) < 0.05 or predict_linear(norikv_disk_free_bytes[1h], 4 * 3600) < 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "Disk space on {{ $labels.instance }} is low or running out"
          description: Writes are rejected when the disk is full. Free disk space, run `norikv compact` after deletes, or enlarge the disks one node at a time.
      - alert: NoriKVSplitRoomLow
        expr: norikv_disk_free_bytes < on (job, instance) group_left () 1.5 * max by (job, instance) (norikv_split_room_bytes)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is running out of room to split the only Raft group"
          description: Further nodes take no data until a split. Run `norikv split` while it fits, enlarge the disks, or keep one group with `norikv split --cancel`.
      - alert: NoriKVOverloaded
        expr: sum without (reason) (rate(norikv_admission_refused_total[5m])) >= 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded, and refuses {{ $value | humanize }} requests per second"
          description: Have the clients send less at once or allow longer timeouts, or add workers or nodes.
      - alert: NoriKVMemoryLow
        expr: process_resident_memory_bytes / (norikv_memory_limit_bytes > 0) > 0.9
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"
          description: The node may be killed. Give it more memory, or lower memory-budget.
      - alert: NoriKVHeapLow
        expr: norikv_heap_used_bytes / norikv_heap_limit_bytes > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its JavaScript heap"
          description: The node may abort. Give it more memory, or raise --max-old-space-size in NODE_OPTIONS.
      - alert: NoriKVDedupMemoryLow
        expr: norikv_dedup_size_bytes / (norikv_dedup_limit_bytes > 0) > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The deduplication tables on {{ $labels.instance }} are at {{ $value | humanizePercentage }} of their memory"
          description: From 90%, writes of new clients are refused. Reuse clients, or give the smallest node more memory.
      - alert: NoriKVLimitNear
        expr: norikv_limit_usage_ratio > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Clients hold {{ $value | humanizePercentage }} of the limit {{ $labels.limit }} on {{ $labels.instance }}"
          description: Check for a client that leaks them. With users, norikv top --keys names the largest holders.
      - alert: NoriKVWritesStall
        expr: increase(norikv_lsm_stalls_total[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes are stalling on {{ $labels.instance }}"
          description: Flushes and compactions cannot keep up with the write rate. Spread the load. Further nodes help only with several Raft groups.
      - alert: NoriKVEventLoopBusy
        expr: nodejs_eventloop_lag_p99_seconds{job="norikv"} > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Event loop lag on {{ $labels.instance }} is high"
          description: The node is CPU-bound, which delays all requests. Check for very large requests. Further nodes help only with several Raft groups.
      # The latest plausible time of all nodes counts. Nodes export a time in their own future as 0.
      - alert: NoriKVBackupOld
        expr: time() - max by (job) (norikv_last_backup_timestamp_seconds > 0 <= time() + 300) > 26 * 3600 or min by (job) (norikv_last_backup_age_seconds and norikv_last_backup_timestamp_seconds > 0) > 26 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The last backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          description: Check the log of the job that runs `norikv backup`. This rule expects one backup a day.
      # `up` exists while nodes are down too, so restarts do not reset the wait.
      - alert: NoriKVBackupMissing
        expr: count by (job) (up{job="norikv"}) unless count by (job) (norikv_last_backup_timestamp_seconds)
        for: 26h
        labels: { severity: warning }
        annotations:
          summary: "No node of {{ $labels.job }} reports a backup"
          description: Schedule `norikv backup`, or check the log of the job that runs it.
      - alert: NoriKVBackupTimeAhead
        expr: count by (job) (norikv_last_backup_timestamp_seconds == 0 or norikv_last_backup_timestamp_seconds > time() + 300)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The last backup of {{ $labels.job }} is dated in the future"
          description: Its age is unknown. Synchronize the clocks, then run `norikv backup`.
      - alert: NoriKVCannotRestart
        expr: max by (job, instance, cause) (norikv_restart_blocked) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} could not start again (cause: {{ $labels.cause }})"
          description: Do not restart it. Its memory may hold the only copy of a key. `norikv status` names the file and the rescue.
      - alert: NoriKVNodeUnencrypted
        expr: min by (job, instance) (norikv_encryption_enabled) == 0 and on (job) max by (job) (norikv_encryption_enabled) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} stores its replicas in plaintext, while other nodes encrypt"
          description: Finish the rolling restart that turns encryption at rest on or off.
      - alert: NoriKVReencryptionStuck
        expr: >-
          sum by (job, instance, key) (
            (norikv_encryption_bytes > 0) >= norikv_encryption_bytes offset 30m and norikv_encryption_key_current == 0
          )
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize1024 }}B on {{ $labels.instance }} remain under the former key {{ $labels.key }}"
          description: Keep that key. Look for a full disk, a damaged replica or a stray file in the data directory.
      # Only nodes with TLS export the metrics below.
      - alert: NoriKVCertificateExpires
        expr: >-
          norikv_certificate_expiry_timestamp_seconds - time() < 30 * 86400
          unless norikv_certificate_expiry_timestamp_seconds - time() > norikv_certificate_lifetime_seconds / 4
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Renew it with `norikv cert node`, or rotate the CA with `norikv cert rotate`. No restart is needed.
      - alert: NoriKVCertificateExpiresSoon
        expr: >-
          norikv_certificate_expiry_timestamp_seconds - time() < 3 * 86400
          unless norikv_certificate_expiry_timestamp_seconds - time() > norikv_certificate_lifetime_seconds / 10
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: After that, clients and peers cannot connect, and the node cannot restart. Renew it now.
      - alert: NoriKVCredentialsReloadFails
        expr: increase(norikv_credentials_reloads_total{result="failed"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot load a file in its certs-dir"
          description: The node keeps its previous credentials, but cannot restart. `norikv status` names the file and the fix.
      - alert: NoriKVHandshakesFail
        expr: sum by (job, instance) (rate(norikv_tls_handshakes_total{result!="ok"}[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} TLS handshakes per second are failing on {{ $labels.instance }}"
          description: The node's log names a client and the cause. Check that clients have the current ca.crt.
