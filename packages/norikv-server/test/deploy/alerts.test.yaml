# Unit tests of the alert rules, for `promtool test rules`. Their clock starts at 0.
rule_files: [../../../../deploy/prometheus/norikv.rules.yaml]
evaluation_interval: 5m
tests:
  - name: an old backup alerts once per cluster, and a node that missed a report does not
    interval: 5m
    input_series:
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db1"}', values: 0x620 }
      - { series: 'norikv_last_backup_timestamp_seconds{job="norikv", instance="db2"}', values: 0x287 86400x332 }
    alert_rule_test:
      - { eval_time: 49h, alertname: NoriKVBackupOld, exp_alerts: [] }
      - eval_time: 51h
        alertname: NoriKVBackupOld
        exp_alerts:
          - exp_labels: { job: norikv, severity: warning }
            exp_annotations:
              summary: The last backup of norikv is 1d 3h 0m 0s old
              description: Check the log of the job that runs `norikv backup`. This rule expects one backup a day.
  - name: a cluster that was never backed up does not alert
    interval: 5m
    input_series:
      - { series: 'up{job="norikv", instance="db1"}', values: 1x620 }
    alert_rule_test:
      - { eval_time: 51h, alertname: NoriKVBackupOld, exp_alerts: [] }
