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
)

func promtool(t *testing.T, input []byte, args ...string) {
	t.Helper()
	command := exec.Command(installed(t, "promtool"), args...)
	command.Stdin = bytes.NewReader(input)
	if said, err := command.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, said)
	}
}

// Prometheus scrapes a cluster under load: every query of the dashboard has data, the alerts ask for
// metrics that there are, and a finding that all nodes report is one alert.
func TestPrometheus(t *testing.T) {
	parallelLight(t)
	promtool(t, nil, "test", "rules", "../deploy/alerts_test.yml")
	certs := makeCerts(t)
	runTool(t, "cert", "node", "n2", "n2", "--lifetime", "1h", "--certs", certs).want(t, 0, "wrote")
	c := startCluster(t, settings{
		postgresURL: newDatabase(t),
		more:        fmt.Sprintf("write: {memory_bytes_max: 1GiB}\nbackup: {to: %q}\nsecurity: {certs: %q, peer_tls: require}\n", t.TempDir(), certs),
	})
	startLoad(t, bases(c.nodes), lightLoad(t))
	rules, address, log := readText(t, "../deploy/alerts.yml"), loopback(freePorts(t, 1)), filepath.Join(t.ArtifactDir(), "prometheus.log")
	config := fmt.Sprintf("global: {evaluation_interval: 1s}\nrule_files: [%q]\nscrape_configs: [{job_name: headcount, scrape_interval: 1s, static_configs: [{targets: [%q, %q, %q]}]}]",
		writeInput(t, "alerts.yml", rules), c.nodes[0].http, c.nodes[1].http, c.nodes[2].http)
	defer startProgram(t, installed(t, "prometheus"), "prometheus", log, log,
		"--config.file", writeInput(t, "prometheus.yml", config), "--web.listen-address", address, "--storage.tsdb.path", t.TempDir()).kill()

	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(readText(t, "../deploy/grafana.json")), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatal(err)
	}
	queries := regexp.MustCompile(`headcount_\w+`).FindAllString(rules, -1)
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, strings.NewReplacer("$job", "headcount", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	for _, query := range queries {
		eventually(t, time.Minute, query, func() error { // NaN is not above anything
			return wantReply("GET", "http://"+address+"/api/v1/query?query="+url.QueryEscape("("+query+") > -Inf"), "", 200, `"value"`)
		})
	}
	awaitAlerts := func(want string) {
		eventually(t, time.Minute, "the alerts", func() error {
			var reply struct {
				Data struct {
					Alerts []struct{ Labels, Annotations map[string]string } // pending or firing
				}
			}
			err, got := get(t.Context(), "http://"+address+"/api/v1/alerts", &reply), ""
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
	c.awaitFinding(finding.CertificateOld, "n2")
	awaitAlerts("warning certificate-expiring on node n2 docs/MONITORING.md#certificate-expiring\n")
	runTool(t, "cert", "node", "n2", "n2", "--certs", certs).want(t, 0, "wrote")
	awaitAlerts("")

	got, err := send(t.Context(), request{method: "GET", url: c.leaderOf(0).base + "/metrics"})
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, got.body, "check", "metrics")
}
