# Unit tests of the alert rules, for `promtool test rules`. Their clock starts at 0.
rule_files: [../../../../deploy/prometheus/norikv.rules.yaml]
evaluation_interval: 5m
tests:
  - name: a certificate for one day alerts in its last quarter, and is critical in its last tenth
    interval: 5m
    input_series:
      - { series: 'norikv_certificate_expiry_timestamp_seconds{instance="db1"}', values: 86400x288 }
      - { series: 'norikv_certificate_lifetime_seconds{instance="db1"}', values: 86400x288 }
    promql_expr_test:
      - { eval_time: 17h, expr: &count 'count(ALERTS{alertname=~"NoriKVCertificate.*"})', exp_samples: [] }
      - { eval_time: 19h, expr: *count, exp_samples: [{ value: 1 }] }
      - { eval_time: 22h, expr: *count, exp_samples: [{ value: 2 }] }
  - name: the certificate of an older node, which exports no lifetime, alerts 30 days ahead
    interval: 5m
    input_series:
      - { series: 'norikv_certificate_expiry_timestamp_seconds{instance="db1"}', values: 2500000x12 }
    promql_expr_test:
      - { eval_time: 1h, expr: *count, exp_samples: [{ value: 1 }] }
  - name: a low failure tolerance alerts by the factor, and never for a single node
    interval: 5m
    input_series:
      - { series: 'norikv_cluster_replication_factor{job="one"}', values: 1x12 }
      - { series: 'norikv_cluster_failure_tolerance{job="one"}', values: 0x12 }
      - { series: 'norikv_cluster_replication_factor{job="three"}', values: 3x12 }
      - { series: 'norikv_cluster_failure_tolerance{job="three"}', values: 1x12 }
      - { series: 'norikv_cluster_replication_factor{job="five"}', values: 5x12 }
      - { series: 'norikv_cluster_failure_tolerance{job="five", instance="db1"}', values: 2x12 }
      - { series: 'norikv_cluster_failure_tolerance{job="five", instance="db2"}', values: 1x12 }
    promql_expr_test:
      - eval_time: 45m
        expr: 'count by (job) (ALERTS{alertname="NoriKVFailureToleranceLow", alertstate="firing"})'
        exp_samples: [{ labels: '{job="five"}', value: 1 }]
  - name: overload alerts while a node refuses requests
    interval: 1m
    input_series:
      - { series: 'norikv_admission_refused_total{reason="deadline"}', values: 0x10 0+600x20 12000x20 }
    promql_expr_test:
      - {
          eval_time: 10m,
          expr: &overloaded 'count(ALERTS{alertname="NoriKVOverloaded", alertstate="firing"})',
          exp_samples: [],
        }
      - { eval_time: 25m, expr: *overloaded, exp_samples: [{ value: 1 }] }
      - { eval_time: 45m, expr: *overloaded, exp_samples: [] }
  - name: memory, the heap and the deduplication tables alert while they are near their limits
    interval: 5m
    input_series:
      - { series: process_resident_memory_bytes, values: 89x2 91x3 89x2 }
      - { series: norikv_heap_used_bytes, values: 79x2 81x3 79x2 }
      - { series: norikv_dedup_size_bytes, values: 79x2 81x3 79x2 }
      - { series: norikv_memory_limit_bytes, values: 100x9 }
      - { series: norikv_heap_limit_bytes, values: 100x9 }
      - { series: norikv_dedup_limit_bytes, values: 100x9 }
    promql_expr_test:
      - { eval_time: 10m, expr: &low 'count(ALERTS{alertname=~".*Low", alertstate="firing"})', exp_samples: [] }
      - { eval_time: 25m, expr: *low, exp_samples: [{ value: 3 }] }
      - { eval_time: 40m, expr: *low, exp_samples: [] }
  - name: a limit that users share alerts while it is nearly full
    interval: 5m
    input_series:
      - { series: 'norikv_limit_usage_ratio{limit="watches"}', values: 0.79x2 0.81x3 0.79x2 }
    promql_expr_test:
      - {
          eval_time: 10m,
          expr: &near 'count(ALERTS{alertname="NoriKVLimitNear", alertstate="firing"})',
          exp_samples: [],
        }
      - { eval_time: 25m, expr: *near, exp_samples: [{ value: 1 }] }
      - { eval_time: 40m, expr: *near, exp_samples: [] }
  - name: an old backup alerts once per cluster, and a node that missed a report does not
    interval: 5m
    input_series:
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db1"}', values: 1x620 }
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db2"}', values: 1x287 86400x332 }
    alert_rule_test:
      - { eval_time: 49h, alertname: NoriKVBackupOld, exp_alerts: [] }
      - eval_time: 51h
        alertname: NoriKVBackupOld
        exp_alerts:
          - exp_labels: { job: norikv, severity: warning }
            exp_annotations:
              summary: The last backup of norikv is 1d 3h 0m 0s old
              description: Check the log of the job that runs `norikv backup`. This rule expects one backup a day.
  - name: a cluster that was never backed up alerts despite a restart, until its first backup
    interval: 5m
    input_series:
      - { series: 'up{job="norikv", instance="db1"}', values: 1x100 0 1x250 }
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db1"}', values: _x330 99000x20 }
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: []
      - expr: *firing
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="NoriKVBackupMissing"}', value: 1 }
      - expr: *firing
        eval_time: 28h
        exp_samples: []
  - name: a time that the node knows to be in the future alerts until the next backup
    interval: 5m
    input_series:
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db1"}', values: 0x12 3600x12 }
    promql_expr_test:
      - expr: *firing
        eval_time: 1h
        exp_samples:
          - { labels: '{alertname="NoriKVBackupTimeAhead"}', value: 1 }
      - expr: *firing
        eval_time: 2h
        exp_samples: []
  - name: a future time on an older node does not hide an old backup
    interval: 5m
    input_series:
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db1"}', values: 31536000x330 }
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db2"}', values: 1x330 }
    promql_expr_test:
      - expr: *firing
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="NoriKVBackupOld"}', value: 1 }
          - { labels: '{alertname="NoriKVBackupTimeAhead"}', value: 1 }
  - name: a wrong time that has since passed does not hide an old backup
    interval: 5m
    input_series:
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db1"}', values: 86400x330 }
      - { series: 'norikv_last_backup_age_seconds{job="norikv", instance="db1"}', values: 0+300x330 }
    promql_expr_test:
      - expr: *firing
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="NoriKVBackupOld"}', value: 1 }
  - name: a node that could not start again alerts once for all its workers, until the repair
    interval: 5m
    input_series:
      - { series: 'norikv_restart_blocked{job="norikv", instance="db1", cause="keys", worker="0"}', values: 0 1x5 0x5 }
      - { series: 'norikv_restart_blocked{job="norikv", instance="db1", cause="keys", worker="1"}', values: 0 1x5 0x5 }
      - { series: 'norikv_restart_blocked{job="norikv", instance="db1", cause="config", worker="0"}', values: 0x12 }
    promql_expr_test:
      - { expr: *firing, eval_time: 5m, exp_samples: [] }
      - { expr: *firing, eval_time: 15m, exp_samples: [{ labels: '{alertname="NoriKVCannotRestart"}', value: 1 }] }
      - { expr: *firing, eval_time: 45m, exp_samples: [] }
  - name: only a lasting plaintext node in an encrypted cluster alerts
    interval: 5m
    input_series:
      - { series: 'norikv_encryption_enabled{job="norikv", instance="db1"}', values: 1x20 }
      - { series: 'norikv_encryption_enabled{job="norikv", instance="db2"}', values: 0x10 1x9 }
      - { series: 'norikv_encryption_enabled{job="other", instance="db3"}', values: 0x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 20m, exp_samples: [] }
      - { expr: *firing, eval_time: 45m, exp_samples: [{ labels: '{alertname="NoriKVNodeUnencrypted"}', value: 1 }] }
      - { expr: *firing, eval_time: 70m, exp_samples: [] }
  - name: bytes under a former key alert only while they do not shrink
    interval: 5m
    input_series:
      - { series: 'norikv_encryption_bytes{job="norikv", instance="db1", key="b"}', values: 900x60 }
      - { series: 'norikv_encryption_key_current{job="norikv", instance="db1", key="b"}', values: 1x60 }
      - { series: 'norikv_encryption_bytes{job="norikv", instance="db1", key="a"}', values: 900-10x20 700x20 0x20 }
      - { series: 'norikv_encryption_key_current{job="norikv", instance="db1", key="a"}', values: 0x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 100m, exp_samples: [] }
      - { expr: *firing, eval_time: 190m, exp_samples: [{ labels: '{alertname="NoriKVReencryptionStuck"}', value: 1 }] }
      - { expr: *firing, eval_time: 290m, exp_samples: [] }
