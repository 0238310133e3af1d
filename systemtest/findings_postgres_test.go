package systemtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// wantLasting waits for findings, and then watches them for longer than the cluster takes to clear one that is gone.
func wantLasting(c *harness.Cluster, codes ...finding.Code) {
	c.T.Helper()
	for _, code := range codes {
		c.AwaitFinding(code, "")
	}
	for until := time.Now().Add(7 * time.Second); time.Now().Before(until); time.Sleep(250 * time.Millisecond) {
		for _, n := range c.Running() {
			list, err := harness.FindingsOf(n)
			for _, code := range codes {
				if err == nil && !slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == code }) {
					c.T.Fatalf("%s has dropped %s: %v", n.ID, code, list)
				}
			}
		}
	}
}

// findingsRecorder waits until a running node leads the cluster group, which records the findings.
func findingsRecorder(c *harness.Cluster) (leader *harness.Node) {
	c.T.Helper()
	harness.Eventually(c.T, 20*time.Second, "a leader of the cluster group", func() error {
		view, err := harness.GetCluster(c.T.Context(), c.FirstRunning().Base)
		if leader = c.ByID(view.Cluster.Leader); err == nil && !slices.Contains(c.Running(), leader) {
			err = fmt.Errorf("%q is named", view.Cluster.Leader)
		}
		return err
	})
	return leader
}

// refuseSticky keeps PostgreSQL from adding users who are "unwanted", and from deleting those who are "sticky".
const refuseSticky = `
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF TG_OP = 'INSERT' AND NEW.id LIKE 'unwanted%' OR TG_OP = 'DELETE' AND OLD.id LIKE 'sticky%' THEN
        RAISE EXCEPTION 'no';
    END IF;
    RETURN coalesce(NEW, OLD);
END $$;
CREATE TRIGGER refuse BEFORE INSERT OR DELETE ON users FOR EACH ROW EXECUTE FUNCTION refuse()`

// releaseQuarantine follows docs/POSTGRES.md.
const releaseQuarantine = `
DROP TRIGGER refuse ON users;
WITH again AS (
    DELETE FROM quarantine WHERE op = 'put' AND sqlstate = 'P0001' RETURNING id, segment, expiry
)
INSERT INTO users AS u (id, segment, expired_segment)
SELECT convert_from(id, 'UTF8'), convert_from(segment, 'UTF8'), to_timestamp(max(expiry))
FROM again GROUP BY id, segment
ON CONFLICT (id, segment) DO UPDATE
SET expired_segment = GREATEST(u.expired_segment, excluded.expired_segment), updated_at = now();
DELETE FROM users WHERE id = 'sticky-0';
DELETE FROM quarantine WHERE op = 'erase'`

// PostgreSQL loses writes, refuses others, and is then down until the outbox is full.
func TestFindingsOfLostAndRefusedRows(t *testing.T) {
	harness.ParallelLight(t)
	dir, port := filepath.Join(postgres.Dir(t), "postgres"), harness.FreePorts(t, 1)
	server := postgres.Start(t, dir, port)
	t.Cleanup(func() { server.Stop() }) // the last one started
	database, want := postgres.CreateDatabase(t, server.URL(), "systemtest"), workload.Model{}
	c := harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: database, Postgres: map[string]string{"window_bytes_max": "0", "outbox_bytes_max": "256KiB"}})
	n := c.Nodes[0]
	headcount := func(args ...string) harness.Result { return harness.Command(t, append(args, "--url", n.Base)...) }
	erase := func(id string) {
		t.Helper()
		harness.Eventually(t, 20*time.Second, "an erasure", func() error { return harness.WantReply("DELETE", n.Base+"/users/"+id, "", 200, "") })
		want.Forget(id)
	}

	// The writes that are lost leave the count as it is. The table has more rows than verify reads at once.
	for i := range 3 {
		workload.WriteMany(t, n, fmt.Sprint("kept", i), 3500, want)
		workload.VerifySettled(t, c.Nodes, true)
	}
	workload.WriteMany(t, n, "sticky", 1, want)
	workload.WriteMany(t, n, "was", 2, want)
	workload.VerifySettled(t, c.Nodes, true)
	postgres.Execute(t, database, `CREATE TABLE old_users AS TABLE users; CREATE TABLE old_cursor AS TABLE headcount_cursor`)
	renewed := time.Now().Add(48 * time.Hour).Unix()
	loseable := func() {
		erase("was-0")
		workload.WriteMany(t, n, "lost", 1, want)
		renewal := workload.NewRecord("was-1", workload.Segments[0], renewed)
		workload.MustWriteEventually(t, n, renewal)
		want.Write(renewal)
		workload.VerifySettled(t, c.Nodes, true)
	}
	loseable()
	postgres.Execute(t, database, `TRUNCATE headcount_cursor, users; INSERT INTO users TABLE old_users; INSERT INTO headcount_cursor TABLE old_cursor`)
	if gap := c.AwaitFinding(finding.PostgresGap, ""); !slices.Equal(gap.Shards, []int{0}) || !strings.Contains(gap.Advice, "headcount verify --close-gaps") {
		t.Errorf("%#v: want the shard and the command", gap)
	}
	headcount("verify", "--dsn", database, "--counts").Want(t, 0, "1 equal")
	differing := headcount("verify", "--dsn", database, "--close-gaps")
	for _, words := range []string{"was-0", "was-1", "at least 2 rows", "the gaps stay open"} {
		differing.Want(t, 1, words)
	}

	// The rows that differ are repaired during a comparison. The one that is missing must still keep the gap open.
	var repair sync.Once
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/users/lookup/expiries" {
			repair.Do(func() {
				postgres.Execute(t, database, fmt.Sprintf(`DELETE FROM users WHERE id = 'was-0';
					UPDATE users SET expired_segment = to_timestamp(%d) WHERE id = 'was-1'`, renewed))
			})
		}
		forwardTo(n).ServeHTTP(w, r)
	}))
	defer relay.Close()
	harness.Command(t, "verify", "--dsn", database, "--close-gaps", "--url", relay.URL).Want(t, 1, "the gaps stay open")

	postgres.Execute(t, database, refuseSticky)
	erase("sticky-0")
	if refused := c.AwaitFinding(finding.RowsRefused, ""); !strings.Contains(refused.Message, "1 erasure") {
		t.Errorf("%q does not name the erasure", refused.Message)
	}

	server.Stop()
	for i, full := 0, false; !full; i++ {
		var body strings.Builder
		for j := range 500 {
			fmt.Fprintf(&body, "{\"ID\":\"waiting-%0100d\",\"segment\":\"waiting\"}\n", i*500+j)
		}
		got, err := harness.Send(t.Context(), harness.Request{Method: "POST", URL: n.Base + "/users", ContentType: "application/x-ndjson", Body: []byte(body.String())})
		if full = err == nil && strings.Contains(string(got.Body), "outbox-full"); i > 1000 {
			t.Fatalf("the outbox does not get full: %v, %v", got, err)
		}
	}
	lasting := []finding.Code{finding.PostgresGap, finding.RowsRefused, finding.OutboxFull}
	c.AwaitFinding(finding.PostgresDown, "")
	c.AwaitFinding(finding.OutboxFull, "")
	c.Kill(findingsRecorder(c))
	findingsRecorder(c)
	wantLasting(c, lasting...)
	c.Kill(c.Running()...)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	wantLasting(c, lasting...)

	server = postgres.Start(t, dir, port)
	c.AwaitNoFinding(finding.PostgresDown)
	c.AwaitNoFinding(finding.OutboxFull)

	headcount("dismiss", string(finding.RowsRefused)).Want(t, 0, "")
	c.AwaitNoFinding(finding.RowsRefused)
	workload.WriteMany(t, n, "unwanted", 2, want)
	// A node may get the record, which ends the dismissal, before the report that has the new words.
	c.AwaitFindings(harness.FindingWithin, "the new rows being counted", func(list []finding.Finding) bool {
		return slices.ContainsFunc(list, func(f finding.Finding) bool {
			return f.Code == finding.RowsRefused && strings.Contains(f.Message, "3 writes")
		})
	})

	postgres.Execute(t, database, releaseQuarantine)
	loseable()
	c.AwaitNoFinding(finding.RowsRefused)
	c.AwaitFinding(finding.PostgresGap, "")
	headcount("verify", "--dsn", database, "--close-gaps").Want(t, 0, "closed 1 gap")
	c.AwaitNoFinding(finding.PostgresGap)
}

// A lock holds the copy up without a failure, since the URL takes the time limits away.
func TestFindingOfACopyThatIsBehind(t *testing.T) {
	harness.ParallelLight(t)
	database, want := postgres.NewDatabase(t), workload.Model{}
	c := harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: database + "&lock_timeout=0&statement_timeout=0"})
	workload.WriteMany(t, c.Nodes[0], "first", 1, want)
	workload.VerifySettled(t, c.Nodes, true)
	locker, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	defer locker.Close(t.Context())
	if _, err := locker.Exec(t.Context(), `BEGIN; LOCK users`); err != nil {
		t.Fatal(err)
	}
	workload.WriteMany(t, c.Nodes[0], "late", 1, want)
	c.AwaitFindings(time.Minute+harness.FindingWithin, "postgres-behind alone", func(list []finding.Finding) bool {
		list = slices.DeleteFunc(list, func(f finding.Finding) bool { return !strings.HasPrefix(string(f.Code), "postgres-") })
		return len(list) == 1 && list[0].Code == finding.PostgresBehind
	})
	if _, err := locker.Exec(t.Context(), `ROLLBACK`); err != nil {
		t.Fatal(err)
	}
	c.AwaitNoFinding(finding.PostgresBehind)
	workload.Verify(t, c.Nodes, want, 60, database)
}
