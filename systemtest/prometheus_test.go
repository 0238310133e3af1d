package systemtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

func promtool(t *testing.T, input []byte, args ...string) {
	t.Helper()
	command := exec.Command(harness.Installed(t, "promtool"), args...)
	command.Stdin = bytes.NewReader(input)
	if said, err := command.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, said)
	}
}

// Prometheus scrapes a cluster under load that uses every feature: every query of the dashboard has data, the alerts ask
// for metrics that there are, and a finding that all nodes report is one alert.
func TestPrometheus(t *testing.T) {
	harness.ParallelLight(t)
	promtool(t, nil, "test", "rules", "../deploy/alerts_test.yml")
	certs := harness.MakeCerts(t)
	certify := func(id string, more ...string) {
		harness.Command(t, append([]string{"cert", "node", id, "127.0.0.1", "--certs", certs}, more...)...).Want(t, 0, "wrote")
	}
	certify("n1")
	certify("n2", "--lifetime", "1h")
	certify("n3")
	var requests atomic.Int64
	c := harness.StartCluster(t, harness.Settings{
		PostgresURL: postgres.NewDatabase(t), Postgres: checkingAlways,
		More: fmt.Sprintf("write: {memory_bytes_max: 1GiB}\nbackup: {to: %q, every: 10s}\nhttp: {tls: accept}\nsecurity: {certs: %q, peer_tls: require}\n", t.TempDir(), certs) +
			webhookTo(t, func(w http.ResponseWriter, _ *http.Request) {
				if requests.Add(1) == 1 {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}),
	})
	harness.WaitSaying(t, "watched\n", "watch", "sports", "--url", c.Nodes[0].Base)
	harness.WaitSaying(t, "saved", "saved", "put", "fans", "sports AND NOT RU", "--url", c.Nodes[0].Base)
	workload.Start(t, harness.Bases(c.Nodes), workload.Light(t))
	harness.WaitSaying(t, "created", "put", "u1", awkwardTitle, "--url", c.Nodes[0].Base)
	rules, address, log := harness.ReadText(t, "../deploy/alerts.yml"), harness.Loopback(harness.FreePorts(t, 1)), filepath.Join(t.ArtifactDir(), "prometheus.log")
	config := fmt.Sprintf("global: {evaluation_interval: 1s}\nrule_files: [%q]\nscrape_configs: [{job_name: headcount, scrape_interval: 1s, scheme: https, "+
		"tls_config: {ca_file: %q}, static_configs: [{targets: [%q, %q, %q]}]}, %s, %s]",
		harness.WriteInput(t, "alerts.yml", rules), filepath.Join(certs, "ca.crt"), c.Nodes[0].HTTP, c.Nodes[1].HTTP, c.Nodes[2].HTTP,
		scrapeOf("counts", c.Nodes[0], "/segments/count"), scrapeOf("audiences", c.Nodes[0], "/audiences"))
	defer harness.StartProgram(t, harness.Installed(t, "prometheus"), "prometheus", log, log,
		"--config.file", harness.WriteInput(t, "prometheus.yml", config), "--web.listen-address", address, "--storage.tsdb.path", t.TempDir()).Kill()

	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(harness.ReadText(t, "../deploy/grafana.json")), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatal(err)
	}
	queries := regexp.MustCompile(`headcount_\w+`).FindAllString(rules, -1)
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, strings.NewReplacer("$job", "headcount", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	queries = append(queries, // and what some of them must be
		"sum(up) == 5", "sum(headcount_feed_events_total) > 0", "sum(headcount_webhook_events_total) > 0", "sum(headcount_webhook_failures_total) > 0",
		`sum(headcount_backups_total{outcome="written"}) > 0`, "headcount_feed_lag_seconds < 60", "headcount_memory_memberships_bytes > 0")
	queries = append(queries, `headcount_segment_users{job="counts",segment=`+strconv.Quote(awkwardTitle)+`} == 1`, `headcount_audience_users{audience="fans"}`)
	for _, query := range queries {
		harness.Eventually(t, harness.CheckWithin, query, func() error { // NaN is not above anything
			for _, path := range []string{"/users/u1", "/segments/sports/count"} { // for their latencies
				if err := harness.WantReply("GET", c.Nodes[0].Base+path, "", 200, ""); err != nil {
					return err
				}
			}
			return harness.WantReply("GET", "http://"+address+"/api/v1/query?query="+url.QueryEscape("("+query+") > -Inf"), "", 200, `"value"`)
		})
	}
	harness.WaitSaying(t, "webhook crm: delivering", "status", "--url", c.Nodes[1].Base)
	awaitAlerts := func(want string) {
		harness.Eventually(t, time.Minute, "the alerts", func() error {
			var reply struct {
				Data struct {
					Alerts []struct{ Labels, Annotations map[string]string } // pending or firing
				}
			}
			err, got := harness.Get(t.Context(), "http://"+address+"/api/v1/alerts", &reply), ""
			for _, alert := range reply.Data.Alerts {
				if code := alert.Labels["code"]; code == "" || code == "certificate-expiring" { // the machine may be slow or full
					got += fmt.Sprintln(alert.Labels["severity"], alert.Annotations["summary"], alert.Annotations["runbook"])
				}
			}
			if err == nil && got != want {
				err = fmt.Errorf("%q, want %q", got, want)
			}
			return err
		})
	}
	c.AwaitFinding(finding.CertificateOld, "n2")
	awaitAlerts("warning certificate-expiring on node n2 docs/MONITORING.md#certificate-expiring\n")
	certify("n2")
	awaitAlerts("")

	for _, path := range []string{"/metrics", "/segments/count?format=prometheus", "/audiences?format=prometheus"} {
		got, err := harness.Send(t.Context(), harness.Request{Method: "GET", URL: c.LeaderOf(0).Base + path})
		if err != nil {
			t.Fatal(err)
		}
		promtool(t, got.Body, "check", "metrics")
	}
}

const awkwardTitle = `Café "crème" C:\new\`

// scrapeOf returns a job of Prometheus that reads counts.
func scrapeOf(job string, n *harness.Node, path string) string {
	return fmt.Sprintf("{job_name: %s, scrape_interval: 1s, metrics_path: %s, params: {format: [prometheus]}, static_configs: [{targets: [%q]}]}", job, path, n.HTTP)
}
