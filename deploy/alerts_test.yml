# promtool test rules alerts_test.yml: each alert is silent while all is well, and the only one to fire afterwards.

rule_files: [alerts.yml]

tests:
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x9 0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountNodeDown"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_leader{shard="0"}', values: '1x9 0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountNoLeader"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_commit_duration_seconds_bucket{le="0.1"}', values: '0+10x9 90x60'}
      - {series: 'headcount_shard_commit_duration_seconds_bucket{le="1"}', values: '0+10x70'}
      - {series: 'headcount_shard_commit_duration_seconds_bucket{le="+Inf"}', values: '0+10x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountSlowWrites"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_index{shard="0",instance="a"}', values: '0+5000x70'}
      - {series: 'headcount_shard_index{shard="0",instance="b"}', values: '0+5000x9 45000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountReplicaBehind"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_queue_bytes', values: '100x9 5000000x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountQueueFilling"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_used_bytes{shard="0"}', values: '50x9 90x60'}
      - {series: 'headcount_memory_budget_bytes', values: '100x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountMemoryFilling"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_disk_free_bytes', values: '50x9 10x60'}
      - {series: 'headcount_disk_size_bytes', values: '100x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountDiskFilling"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_diverged_total', values: '0x9 1x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountReplicasDiffered"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_last_tick_seconds', values: '-89400x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountNoTick"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_http_panics_total', values: '0x9 1x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountPanic"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_certificate_remaining_seconds', values: '2592600-60x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountCertificateExpiring"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_backup_timestamp_seconds', values: '-42600x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountNoBackup"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_postgres_reachable', values: '1x9 0x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountPostgresDown"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_outbox_bytes{shard="0"}', values: '0+100000000x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountOutboxFilling"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_postgres_quarantined_rows_total', values: '0x9 3x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountRowsQuarantined"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_postgres_gaps_total', values: '0x9 1x60'}
      - {series: 'headcount_postgres_cluster_set_back_total', values: '0x70'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountCopyDiffers"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'headcount_ready', values: '1x70'}
      - {series: 'headcount_shard_age_seconds{shard="0"}', values: '0.5x9 60+60x60'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="HeadcountStaleCounts"}', value: 1}]
