package systemtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// webhookTo returns the lines of cluster.yml for a webhook crm, whose receiver runs until the test ends.
func webhookTo(t *testing.T, receive http.HandlerFunc) string {
	receiver := httptest.NewServer(receive)
	t.Cleanup(receiver.Close)
	return fmt.Sprintf("changes: {webhooks: [{name: crm, url: '%s', segments: all, secret: whsec_%s}]}\n", receiver.URL, strings.Repeat("A", 32))
}

// PostgreSQL stops under an idle cluster, writes arrive, and it comes back.
func TestAnOutageOfPostgresIsOneProblem(t *testing.T) {
	harness.ParallelLight(t)
	server := postgres.StartOwn(t)
	var delivered atomic.Int64
	c := harness.StartCluster(t, harness.Settings{
		Shards: 2, PostgresURL: server.Database, Postgres: map[string]string{"outbox_bytes_max": "1MiB"},
		More: webhookTo(t, func(http.ResponseWriter, *http.Request) { delivered.Add(1) }),
	})
	n := c.Nodes[0]
	harness.WaitSaying(t, "watched\n", "watch", "sports", "--url", n.Base)
	c.AwaitHealthy()

	isOfPostgres := func(f finding.Finding) bool {
		return strings.HasPrefix(string(f.Code), "postgres-") || strings.HasPrefix(string(f.Code), "webhook-")
	}
	server.Stop()
	c.AwaitFindings(harness.FindingWithin, "one cause and two consequences", func(list []finding.Finding) bool {
		list = slices.DeleteFunc(list, func(f finding.Finding) bool { return !isOfPostgres(f) })
		return len(list) == 3 && list[0].Code == finding.PostgresDown && list[1].Cause == finding.PostgresDown && list[2].Cause == finding.PostgresDown
	})
	page := harness.Command(t, "status", "--check", "--url", n.Base)
	for _, words := range []string{"is 0% full and has not grown lately", "as a result (postgres-unchecked)", "as a result (webhook-failing)", "webhook crm: waiting for PostgreSQL"} {
		page.Want(t, 1, words)
	}
	if first, _, _ := strings.Cut(page.Stdout, "\n"); strings.Contains(first, "webhook") || strings.Count(page.Stdout, "the error is") != 1 || strings.Contains(page.Stdout, "cluster.yml") {
		t.Errorf("the status repeats itself, or blames the webhook:\n%s", page.Stdout)
	}
	harness.Command(t, "dismiss", "webhook-failing", "--url", n.Base).Want(t, 1, "follows from postgres-failing")
	for _, sample := range []string{
		`headcount_finding{code="postgres-failing",node_id="",severity="warning"} 1`,
		`headcount_finding{cause="postgres-failing",code="webhook-failing",node_id="",severity="warning"} 1`,
		`headcount_findings{severity="warning"} 1`,
		`headcount_shard_outbox_bytes_max{shard="1"} 1.048576e+06`,
	} {
		harness.Eventually(t, harness.FindingWithin, sample, func() error { return harness.WantReply("GET", n.Base+"/metrics", "", 200, sample) })
	}

	written := 0
	harness.Eventually(t, harness.FindingWithin, "an estimate of the time that is left", func() error {
		written++
		workload.MustWriteEventually(t, n, workload.Lasting(fmt.Sprint("u", written), "sports"))
		var status client.ClusterStatus
		if err := harness.Get(t.Context(), n.Base+"/cluster", &status); err != nil {
			return err
		}
		if status.Copy.OutboxUsed == 0 || status.Copy.OutboxFullSeconds == 0 || !strings.Contains(fmt.Sprint(status.Findings), "at the present rate an outbox is full in about") {
			return fmt.Errorf("%+v and %v", status.Copy, status.Findings)
		}
		return nil
	})

	server.Start()
	c.AwaitFindings(2*harness.FindingWithin, "a delivery, and the end of the findings", func(list []finding.Finding) bool {
		for _, f := range list {
			if f.Code == finding.WebhookFailing && f.Dismissible {
				t.Fatalf("the receiver is blamed: %v", f)
			}
		}
		return !slices.ContainsFunc(list, isOfPostgres) && delivered.Load() > 0
	})
}
