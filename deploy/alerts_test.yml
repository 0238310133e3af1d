# promtool test rules alerts_test.yml

rule_files: [alerts.yml]

tests:
  - name: a finding is one alert with its severity, whichever nodes report it, until it ends
    interval: 1m
    input_series:
      - {series: 'headcount_findings{job="headcount", instance="a", severity="info"}', values: 1x30}
      - {series: 'headcount_finding{job="headcount", instance="a", code="node-idle", severity="info", node_id="n4"}', values: 1x30}
      - {series: 'headcount_finding{job="headcount", instance="a", code="segments-full", severity="critical"}', values: _x10 1x4 stale}
      - {series: 'headcount_finding{job="headcount", instance="b", code="segments-full", severity="critical"}', values: _x10 1x9 stale}
      - {series: 'headcount_finding{job="headcount", instance="a", code="disk-low", severity="warning", node_id="n2"}', values: _x10 1x9 stale}
      - {series: 'headcount_finding{job="headcount", instance="b", code="disk-low", severity="warning", node_id="n2"}', values: _x10 1x9 stale}
    alert_rule_test:
      - alertname: HeadcountFinding
        eval_time: 12m
        exp_alerts: &both
          - exp_labels: {job: headcount, code: segments-full, severity: critical}
            exp_annotations:
              summary: segments-full
              description: headcount status and the console say what is wrong, and what to do.
              runbook: docs/MONITORING.md#segments-full
          - exp_labels: {job: headcount, code: disk-low, severity: warning, node_id: n2}
            exp_annotations:
              summary: disk-low on node n2
              description: headcount status and the console say what is wrong, and what to do.
              runbook: docs/MONITORING.md#disk-low
      - {alertname: HeadcountFinding, eval_time: 15m, exp_alerts: *both}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - {expr: ALERTS, eval_time: 20m}

  - name: an outage of PostgreSQL is one alert, and a receiver that fails afterwards is another
    interval: 1m
    input_series:
      - {series: 'headcount_findings{job="headcount", instance="a", severity="warning"}', values: 1x30}
      - {series: 'headcount_finding{job="headcount", instance="a", code="postgres-failing", severity="warning"}', values: 1x9 stale}
      - {series: 'headcount_finding{job="headcount", instance="a", code="changes-late", severity="warning", cause="postgres-failing"}', values: 1x9 stale}
      - {series: 'headcount_finding{job="headcount", instance="a", code="webhook-failing", severity="warning", cause="postgres-failing"}', values: 1x9 stale}
      - {series: 'headcount_finding{job="headcount", instance="a", code="webhook-failing", severity="warning"}', values: _x10 1x9}
    promql_expr_test:
      - expr: count by (code) (ALERTS)
        eval_time: 9m
        exp_samples: [{labels: '{code="postgres-failing"}', value: 1}]
      - expr: count by (code) (ALERTS)
        eval_time: 15m
        exp_samples: [{labels: '{code="webhook-failing"}', value: 1}]

  - name: a restart raises no alert
    interval: 15s
    input_series:
      - {series: 'headcount_findings{job="headcount", instance="a", severity="info"}', values: 0x40}
      - {series: 'up{job="headcount", instance="b"}', values: 1x3 0x2 1x30}
      - {series: 'headcount_finding{job="headcount", instance="a", code="node-down", severity="critical", node_id="n2"}', values: _x4 1x2 stale}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 9m}

  - name: a dead node is one alert, and one that only Prometheus misses is another
    interval: 1m
    input_series:
      - {series: 'headcount_findings{job="headcount", instance="a", severity="info"}', values: 0x30}
      - {series: 'up{job="headcount", instance="a"}', values: 1x30}
      - {series: 'up{job="headcount", instance="b"}', values: 0x30}
      - {series: 'headcount_finding{job="headcount", instance="a", code="node-down", severity="critical", node_id="n2"}', values: 1x9 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 9m
        exp_samples: [{labels: '{alertname="HeadcountFinding"}', value: 1}]
      - expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="HeadcountNodeNotScraped", instance="b", severity="warning"}', value: 1}]

  - name: no node is scraped
    interval: 1m
    input_series:
      - {series: 'headcount_findings{job="headcount", instance="a", severity="info"}', values: 0x9 stale}
      - {series: 'up{job="headcount", instance="a"}', values: 1x9 0x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="HeadcountNotMonitored", severity="critical"}', value: 1}]

  - name: the nodes are scraped, but have no findings to give
    interval: 1m
    input_series:
      - {series: 'up{job="headcount", instance="a"}', values: 1x9}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="HeadcountNotMonitored"}', value: 1}]
