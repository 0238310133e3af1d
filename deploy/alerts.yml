# Rules for a Prometheus that scrapes /metrics of every node of one cluster, as the job headcount.
# The thresholds fit the defaults of cluster.yml. If the cluster has tokens, give Prometheus one with the role monitor.

groups:
  - name: headcount
    rules:
      - alert: HeadcountNodeDown
        expr: up{job="headcount"} == 0 or headcount_ready == 0 or absent(headcount_ready)
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A node is down or not ready", runbook: "docs/OPERATIONS.md#nodedown"}
      - alert: HeadcountNoLeader
        expr: sum by (shard) (headcount_shard_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A shard has no leader", runbook: "docs/OPERATIONS.md#noleader"}
      - alert: HeadcountStaleCounts
        expr: headcount_shard_age_seconds > 10
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A node's counts of a shard stand still", runbook: "docs/OPERATIONS.md#stalecounts"}
      - alert: HeadcountSlowWrites
        expr: histogram_quantile(0.99, sum by (le) (rate(headcount_shard_commit_duration_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Commits are slow", runbook: "docs/OPERATIONS.md#slowwrites"}
      - alert: HeadcountReplicaBehind
        expr: headcount_shard_index < on (shard) group_left max by (shard) (headcount_shard_index) - 10000
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "A node cannot keep up", runbook: "docs/OPERATIONS.md#replicabehind"}
      - alert: HeadcountQueueFilling
        expr: headcount_shard_queue_bytes > 4e6
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "More is written than the cluster takes", runbook: "docs/OPERATIONS.md#queuefilling"}
      - alert: HeadcountMemoryFilling
        expr: sum without (shard) (headcount_shard_used_bytes) / headcount_memory_budget_bytes > 0.85
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Memory is nearly full", runbook: "docs/OPERATIONS.md#memoryfilling"}
      - alert: HeadcountDiskFilling
        expr: headcount_disk_free_bytes / headcount_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A disk is nearly full", runbook: "docs/OPERATIONS.md#diskfilling"}
      - alert: HeadcountReplicasDiffered
        expr: headcount_diverged_total > 0
        labels: {severity: warning}
        annotations: {summary: "A replica differed from others", runbook: "docs/OPERATIONS.md#replicasdiffered"}
      - alert: HeadcountNoTick
        expr: time() - headcount_shard_last_tick_seconds > 25 * 3600
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "No tick for 25 hours", runbook: "docs/OPERATIONS.md#notick"}
      - alert: HeadcountPanic
        expr: headcount_http_panics_total > 0
        labels: {severity: warning}
        annotations: {summary: "A request met a bug", runbook: "docs/OPERATIONS.md#panic"}
      - alert: HeadcountCertificateExpiring
        expr: headcount_certificate_remaining_seconds < 30 * 86400
        labels: {severity: warning}
        annotations: {summary: "A certificate ends within 30 days", runbook: "docs/OPERATIONS.md#certificateexpiring"}
      - alert: HeadcountNoBackup
        expr: time() - max(headcount_backup_timestamp_seconds) > 12 * 3600
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "No backup for 12 hours", runbook: "docs/OPERATIONS.md#nobackup"}
      - alert: HeadcountPostgresDown
        expr: headcount_postgres_reachable == 0 or increase(headcount_postgres_errors_total[10m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "PostgreSQL does not take the outbox", runbook: "docs/OPERATIONS.md#postgresdown"}
      - alert: HeadcountOutboxFilling
        expr: max by (shard) (headcount_shard_outbox_bytes) > 1e9
        labels: {severity: critical}
        annotations: {summary: "PostgreSQL is far behind", runbook: "docs/OPERATIONS.md#outboxfilling"}
      - alert: HeadcountRowsQuarantined
        expr: increase(headcount_postgres_quarantined_rows_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "PostgreSQL has refused rows", runbook: "docs/OPERATIONS.md#rowsquarantined"}
      - alert: HeadcountCopyDiffers
        expr: headcount_postgres_gaps_total + headcount_postgres_cluster_set_back_total > 0
        labels: {severity: warning}
        annotations: {summary: "PostgreSQL lacks writes, or the cluster does", runbook: "docs/OPERATIONS.md#copydiffers"}
