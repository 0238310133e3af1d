package systemtest

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// A webhook is added to running nodes with a wrong secret, loses its events and its sender, and is repaired.
func TestFindingsOfAWebhook(t *testing.T) {
	harness.ParallelLight(t)
	right, wrong := "whsec_"+strings.Repeat("geheim11", 4), "whsec_"+strings.Repeat("geheim22", 4)
	verifier, err := standardwebhooks.NewWebhook(right)
	if err != nil {
		t.Fatal(err)
	}
	port, err := net.Listen("tcp", harness.Loopback(harness.FreePorts(t, 1)))
	if err != nil {
		t.Fatal(err)
	}
	taken := make(chan []byte, 100)
	receiver := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); verifier.Verify(body, r.Header) == nil {
			taken <- body
		} else {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})}
	go receiver.Serve(port)
	defer receiver.Close()

	c := harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: postgres.NewDatabase(t), More: "changes:\n  keep: 10s\n"})
	secret := filepath.Join(t.TempDir(), "secret")
	c.Settings.More += fmt.Sprintf("  webhooks: [{name: crm, url: 'http://u:geheim@%s/geheim', segments: [sports], secret_file: %q}]\n", port.Addr(), secret)
	harness.Command(t, "serve", "--check", "--config", c.WriteFile(c.Nodes)).Want(t, 1, "secret_file")
	c.AwaitFinding(finding.FilesRefused, "n1")
	harness.WriteText(t, wrong, secret)
	c.AwaitHealthy()
	harness.WaitSaying(t, "webhook crm: delivering", "status", "--url", c.Nodes[0].Base)

	harness.WaitSaying(t, "watched\n", "watch", "sports", "--url", c.Nodes[0].Base)
	enter := func(id string) { workload.MustWriteEventually(t, c.Nodes[0], workload.Lasting(id, "sports")) }
	enter("early")
	c.AwaitFinding(finding.WebhookFailing, "")
	c.AwaitFinding(finding.WebhookLost, "")
	leader := c.LeaderOf(0)
	c.Kill(leader)
	c.AwaitFinding(finding.NodeDown, leader.ID)
	c.AwaitFinding(finding.WebhookFailing, "")
	c.Start(leader)
	c.WaitReady(c.Nodes...)

	await := func(words string) {
		for body := []byte(nil); !bytes.Contains(body, []byte(words)); {
			select {
			case body = <-taken:
			case <-time.After(harness.Scaled(time.Minute)):
				t.Fatalf("the receiver got no %s", words)
			}
		}
	}
	harness.WriteText(t, right, secret)
	await(`"type":"reset"`)
	c.AwaitNoFinding(finding.WebhookFailing)
	enter("late")
	await(`"ID":"late"`)
	c.AwaitFinding(finding.WebhookLost, "")
	for _, n := range c.Nodes {
		var status any
		if err := harness.Get(t.Context(), n.Base+"/cluster", &status); err != nil || strings.Contains(fmt.Sprint(status, harness.ReadText(t, n.Log)), "geheim") {
			t.Errorf("%s shows a secret in /cluster or its log, or does not answer: %v", n.ID, err)
		}
	}
	harness.WaitSaying(t, "dismissed\n", "dismiss", "webhook-lost-changes", "--url", c.Nodes[0].Base)
	c.AwaitHealthy()
}

func TestFindingOfAWebhookWithoutPostgres(t *testing.T) {
	harness.ParallelLight(t)
	hooks := fmt.Sprintf("changes: {webhooks: [{name: crm, url: 'http://%s', segments: all, secret: whsec_%s}]}\n", harness.Loopback(harness.FreePorts(t, 1)), strings.Repeat("A", 32))
	harness.StartCluster(t, harness.Settings{Shards: 1, More: hooks}).AwaitFinding(finding.WebhookFailing, "n1")
}
