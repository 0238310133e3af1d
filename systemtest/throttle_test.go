package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

var throttledSample = regexp.MustCompile(`(?m)^headcount_http_throttled_seconds_total .*`)

// Only one of the nodes has a replica.
func TestLagMaxSlowsOnlyBulkAdditions(t *testing.T) {
	harness.ParallelLight(t)
	server := postgres.StartOwn(t)
	s := startSiteOf(t, 3, harness.Settings{
		Shards: 1, Cluster: map[string]string{"replicas": "1"}, PostgresURL: server.Database, Postgres: map[string]string{"flush_rows_max": "200"},
	})
	n, users := s.Nodes[0], 0
	if n == s.LeaderOf(0) {
		n = s.Nodes[1]
	}
	throttled := func() string {
		reply, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: n.Base + "/metrics"})
		if err != nil {
			t.Fatal(err)
		}
		return string(throttledSample.Find(reply.Body))
	}
	post := func(records int, fields string) (slowed bool) {
		var body strings.Builder
		for range records {
			users++
			fmt.Fprintf(&body, `,{"ID":"u%d",%s}`, users, fields)
		}
		before := throttled()
		harness.WaitConverging(t, "a bulk request", func() error {
			return harness.WantReply(http.MethodPost, n.Base+"/users", "["+body.String()[1:]+"]", http.StatusOK, "")
		})
		return throttled() != before
	}
	awaitCopy := func() {
		harness.Eventually(t, 2*time.Minute, "the last user's row", func() error {
			return postgres.TryExecute(s.database, fmt.Sprintf(`SELECT 1 / count(*) FROM users WHERE id = 'u%d'`, users))
		})
	}
	const addition = `"segment":"bulk"`
	if post(40_000, `"segment":"large"`) || post(100, addition) {
		t.Error("a sender is slowed by default")
	}
	awaitCopy()

	s.run("set", "postgres.lag_max", "1s").Want(t, 0, "set")
	postgres.Execute(t, s.database, `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.002); RETURN NULL; END';
		CREATE TRIGGER slow AFTER INSERT OR UPDATE OR DELETE ON users FOR EACH ROW EXECUTE FUNCTION slow()`)
	harness.WaitConverging(t, "back pressure", func() error {
		if !post(200, addition) {
			return errors.New("the sender is not slowed")
		}
		return nil
	})
	if post(1000, addition+`,"remove":true`) || post(64, addition) {
		t.Error("removals or a small request are slowed")
	}
	awaitCopy()

	// Each attempt follows a request that is older than lag_max, and that has overtaken the emptying.
	s.await(http.MethodDelete, "/segments/large", "", http.StatusOK, "")
	s.await(http.MethodGet, "/cluster", "", http.StatusOK, "being emptied")
	post(100, addition)
	for attempt, slowed := 0, true; slowed; attempt++ {
		if attempt == 5 {
			t.Fatal("the emptying of a large segment counts as lag")
		}
		awaitCopy()
		time.Sleep(harness.Scaled(2 * time.Second))
		slowed = post(100, addition)
	}

	server.Kill()
	post(5000, addition)
	harness.WaitConverging(t, "the failure", func() error {
		return harness.WantReply(http.MethodGet, n.Base+"/cluster", "", http.StatusOK, `"postgresFailure"`)
	})
	post(100, addition) // the throttle may have an older report
	if post(5000, addition) {
		t.Error("a sender is slowed while PostgreSQL is down")
	}
	server.Start()
}
