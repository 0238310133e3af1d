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
)

func promtool(t *testing.T, input []byte, args ...string) {
	t.Helper()
	command := exec.Command(installed(t, "promtool"), args...)
	command.Stdin = bytes.NewReader(input)
	if said, err := command.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, said)
	}
}

// Prometheus scrapes a cluster under load: every query of the dashboard has data, and the alerts ask for
// metrics that there are.
func TestPrometheus(t *testing.T) {
	parallelLight(t)
	promtool(t, nil, "test", "rules", "../deploy/alerts_test.yml")
	c := startCluster(t, settings{
		postgresURL: newDatabase(t),
		more:        fmt.Sprintf("write: {memory_bytes_max: 1GiB}\nbackup: {to: %q}\nsecurity: {certs: %q, peer_tls: require}\n", t.TempDir(), makeCerts(t)),
	})
	startLoad(t, bases(c.nodes), lightLoad(t))
	rules, address, log := readText(t, "../deploy/alerts.yml"), loopback(freePorts(t, 1)), filepath.Join(t.ArtifactDir(), "prometheus.log")
	config := fmt.Sprintf("rule_files: [%q]\nscrape_configs: [{job_name: headcount, scrape_interval: 1s, static_configs: [{targets: [%q, %q, %q]}]}]",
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
	got, err := send(t.Context(), request{method: "GET", url: c.leaderOf(0).base + "/metrics"})
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, got.body, "check", "metrics")
}
