# Alerts for Prometheus: name this file under `rule_files`. The job that scrapes the nodes is called norikv here.
groups:
  - name: norikv
    rules:
      - alert: NoriKVNodeDown
        expr: up{job="norikv"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Its replicas are given to other nodes after replace-after-s. See its log, and start it again.
      - alert: NoriKVRequestsFail
        expr: sum by (job, instance) (rate(norikv_requests_total{status=~"UNAVAILABLE|QUORUM_UNAVAILABLE|COMMIT_TIMEOUT|RESOURCE_EXHAUSTED|CORRUPTION|INTERNAL"}[5m])) > 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanize }} requests a second"
          description: The label status of norikv_requests_total says how. `norikv status` says what is wrong with the cluster.
      - alert: NoriKVCopyBehind
        expr: norikv_raft_staleness_max_seconds > 2
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A replica on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: Its shards have no leader, or the node cannot keep up. Look for nodes that are down first, then at the disk.
      - alert: NoriKVMemberDead
        expr: max by (job) (norikv_cluster_nodes_down or norikv_swim_members{state="dead"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes of the cluster are down"
          description: Start them again, or take them out with `norikv decommission`.
      - alert: NoriKVGroupsUnavailable
        expr: max by (job) (norikv_cluster_groups_unavailable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} Raft groups have no majority of live replicas"
          description: Their keys cannot be read or written. Start the nodes that are down.
      - alert: NoriKVGroupsUnderReplicated
        expr: max by (job) (norikv_cluster_groups_under_replicated) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} Raft groups are under-replicated"
          description: Another failure can make their keys unavailable. Start or replace the nodes that are down.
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
          summary: Leaders go from node to node
          description: Somebody is too slow to be heard. Look at the network, the disks and the event loops of all nodes.
      - alert: NoriKVDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(norikv_wal_fsync_duration_seconds_bucket[5m]))) > 0.02
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to make a write durable"
          description: Every write waits for it. Look for others that use the disk, or give the node a faster one.
      - alert: NoriKVDiskFills
        expr: norikv_disk_free_bytes / (norikv_disk_free_bytes + norikv_disk_used_bytes) < 0.05 or predict_linear(norikv_disk_free_bytes[1h], 4 * 3600) < 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full soon"
          description: Writes are refused when it is. Free some space, or add a node.
      - alert: NoriKVWritesStall
        expr: increase(norikv_lsm_stalls_total[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes on {{ $labels.instance }} wait for tables to be merged"
          description: More is written than the disk and the processor take. Spread the load, or add a node.
      - alert: NoriKVEventLoopBusy
        expr: nodejs_eventloop_lag_p99_seconds{job="norikv"} > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has more to do than one core can"
          description: Everybody waits for it. Look for very large requests or scans, or spread the load.
