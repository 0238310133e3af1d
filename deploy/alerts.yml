# Rules for a Prometheus that scrapes /metrics of every node of one cluster, as the job headcount. If the cluster has
# tokens, give Prometheus one with the role monitor.
#
# The nodes decide what is wrong, so there are no thresholds here. The other two rules are for what they cannot tell.

groups:
  - name: headcount
    rules:
      # Every node reports all findings, so the labels of the target are dropped. The severity is the finding's.
      # One with a cause is a consequence of another, whose alert stands for both.
      - alert: HeadcountFinding
        expr: max by (job, code, severity, node_id) (headcount_finding{job="headcount", severity!="info", cause=""})
        for: 1m  # longer than a node is down in a restart
        annotations:
          summary: "{{ $labels.code }}{{ with $labels.node_id }} on node {{ . }}{{ end }}"
          description: headcount status and the console say what is wrong, and what to do.
          runbook: "docs/MONITORING.md#{{ $labels.code }}"

      - alert: HeadcountNotMonitored
        expr: absent(headcount_findings{job="headcount"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node reports its findings to Prometheus
          description: All nodes are down, or Prometheus cannot scrape them.
          runbook: docs/MONITORING.md#alerts

      # It is silent while the alert above fires, and while findings of dead nodes account for all failed scrapes.
      - alert: HeadcountNodeNotScraped
        expr: |
          up{job="headcount"} == 0
            and on () headcount_findings{job="headcount"}
            unless on () count(up{job="headcount"} == 0)
              <= count(max by (node_id) (headcount_finding{job="headcount", code="node-down"}))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: No dead node accounts for it. Check the address, the token and the certificate.
          runbook: docs/MONITORING.md#alerts
