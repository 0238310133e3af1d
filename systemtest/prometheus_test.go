package systemtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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

// Prometheus scrapes a cluster under load: every query of the dashboard has data, the alerts ask for
// metrics that there are, and a finding that all nodes report is one alert.
func TestPrometheus(t *testing.T) {
	harness.ParallelLight(t)
	promtool(t, nil, "test", "rules", "../deploy/alerts_test.yml")
	certs := harness.MakeCerts(t)
	harness.Command(t, "cert", "node", "n2", "n2", "--lifetime", "1h", "--certs", certs).Want(t, 0, "wrote")
	c := harness.StartCluster(t, harness.Settings{
		PostgresURL: postgres.NewDatabase(t),
		More:        fmt.Sprintf("write: {memory_bytes_max: 1GiB}\nbackup: {to: %q}\nsecurity: {certs: %q, peer_tls: require}\n", t.TempDir(), certs),
	})
	workload.Start(t, harness.Bases(c.Nodes), workload.Light(t))
	rules, address, log := harness.ReadText(t, "../deploy/alerts.yml"), harness.Loopback(harness.FreePorts(t, 1)), filepath.Join(t.ArtifactDir(), "prometheus.log")
	config := fmt.Sprintf("global: {evaluation_interval: 1s}\nrule_files: [%q]\nscrape_configs: [{job_name: headcount, scrape_interval: 1s, static_configs: [{targets: [%q, %q, %q]}]}]",
		harness.WriteInput(t, "alerts.yml", rules), c.Nodes[0].HTTP, c.Nodes[1].HTTP, c.Nodes[2].HTTP)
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
	for _, query := range queries {
		harness.Eventually(t, time.Minute, query, func() error { // NaN is not above anything
			return harness.WantReply("GET", "http://"+address+"/api/v1/query?query="+url.QueryEscape("("+query+") > -Inf"), "", 200, `"value"`)
		})
	}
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
	harness.Command(t, "cert", "node", "n2", "n2", "--certs", certs).Want(t, 0, "wrote")
	awaitAlerts("")

	got, err := harness.Send(t.Context(), harness.Request{Method: "GET", URL: c.LeaderOf(0).Base + "/metrics"})
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, got.Body, "check", "metrics")
}
