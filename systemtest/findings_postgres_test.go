package systemtest

import (
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
)

// wantLasting waits for findings, and then watches them for longer than the cluster takes to clear one that is gone.
func (c *cluster) wantLasting(codes ...finding.Code) {
	c.t.Helper()
	for _, code := range codes {
		c.awaitFinding(code, "")
	}
	for until := time.Now().Add(7 * time.Second); time.Now().Before(until); time.Sleep(250 * time.Millisecond) {
		for _, n := range c.running() {
			list, err := findingsOf(n)
			for _, code := range codes {
				if err == nil && !slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == code }) {
					c.t.Fatalf("%s has dropped %s: %v", n.id, code, list)
				}
			}
		}
	}
}

// findingsKeeper waits until a running node leads the cluster group, which records the findings.
func (c *cluster) findingsKeeper() (leader *node) {
	c.t.Helper()
	eventually(c.t, 20*time.Second, "a leader of the cluster group", func() error {
		view, err := getCluster(c.t.Context(), c.running()[0].base)
		if leader = c.byID(view.Cluster.Leader); err == nil && !slices.Contains(c.running(), leader) {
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
	parallelLight(t)
	dir, port := filepath.Join(postgresDir(t), "postgres"), freePorts(t, 1)
	server := startPostgres(t, dir, port)
	t.Cleanup(func() { server.Stop() }) // the last one started
	database, want := createDatabase(t, server.URL(), "systemtest"), model{}
	c := startCluster(t, settings{shards: 1, postgresURL: database, postgres: map[string]string{"window_bytes_max": "0", "outbox_bytes_max": "256KiB"}})
	n := c.nodes[0]
	headcount := func(args ...string) tool { return runTool(t, append(args, "--url", n.base)...) }
	erase := func(id string) {
		t.Helper()
		eventually(t, 20*time.Second, "an erasure", func() error { return wantReply("DELETE", n.base+"/users/"+id, "", 200, "") })
		want.forget(id)
	}

	// The writes that are lost leave the count as it is. The table has more rows than verify reads at once.
	for i := range 3 {
		writeMany(t, n, fmt.Sprint("kept", i), 3500, want)
		verifySettled(t, c.nodes, true)
	}
	writeMany(t, n, "sticky", 1, want)
	writeMany(t, n, "was", 2, want)
	verifySettled(t, c.nodes, true)
	execute(t, database, `CREATE TABLE old_users AS TABLE users; CREATE TABLE old_cursor AS TABLE headcount_cursor`)
	renewed := time.Now().Add(48 * time.Hour).Unix()
	loseable := func() {
		erase("was-0")
		writeMany(t, n, "lost", 1, want)
		renewal := record{membership{"was-1", segments[0]}, renewed}
		mustWriteEventually(t, n, renewal)
		want.write(renewal)
		verifySettled(t, c.nodes, true)
	}
	loseable()
	execute(t, database, `TRUNCATE headcount_cursor, users; INSERT INTO users TABLE old_users; INSERT INTO headcount_cursor TABLE old_cursor`)
	if gap := c.awaitFinding(finding.PostgresGap, ""); !slices.Equal(gap.Shards, []int{0}) || !strings.Contains(gap.Advice, "headcount verify --close-gaps") {
		t.Errorf("%#v: want the shard and the command", gap)
	}
	headcount("verify", "--dsn", database).want(t, 0, "1 equal")
	differing := headcount("verify", "--dsn", database, "--close-gaps")
	for _, words := range []string{"was-0", "was-1", "at least 2 rows", "the gaps stay open"} {
		differing.want(t, 1, words)
	}

	// The rows that differ are repaired during a comparison. The one that is missing must still keep the gap open.
	target, err := url.Parse(n.base)
	if err != nil {
		t.Fatal(err)
	}
	var repair sync.Once
	relay := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		if r.SetURL(target); r.In.URL.Path == "/users/lookup" {
			repair.Do(func() {
				execute(t, database, fmt.Sprintf(`DELETE FROM users WHERE id = 'was-0';
					UPDATE users SET expired_segment = to_timestamp(%d) WHERE id = 'was-1'`, renewed))
			})
		}
	}})
	defer relay.Close()
	runTool(t, "verify", "--dsn", database, "--close-gaps", "--url", relay.URL).want(t, 1, "the gaps stay open")

	execute(t, database, refuseSticky)
	erase("sticky-0")
	if refused := c.awaitFinding(finding.RowsRefused, ""); !strings.Contains(refused.Message, "1 erasure") {
		t.Errorf("%q does not name the erasure", refused.Message)
	}

	server.Stop()
	for i, full := 0, false; !full; i++ {
		var body strings.Builder
		for j := range 500 {
			fmt.Fprintf(&body, "{\"ID\":\"waiting-%0100d\",\"segment\":\"waiting\"}\n", i*500+j)
		}
		got, err := send(t.Context(), request{method: "POST", url: n.base + "/users", contentType: "application/x-ndjson", body: []byte(body.String())})
		if full = err == nil && strings.Contains(string(got.body), "outbox-full"); i > 1000 {
			t.Fatalf("the outbox does not get full: %v, %v", got, err)
		}
	}
	lasting := []finding.Code{finding.PostgresGap, finding.RowsRefused, finding.OutboxFull}
	c.awaitFinding(finding.PostgresDown, "")
	c.awaitFinding(finding.OutboxFull, "")
	c.kill(c.findingsKeeper())
	c.findingsKeeper()
	c.wantLasting(lasting...)
	c.kill(c.running()...)
	c.startAll()
	c.waitReady(c.nodes...)
	c.wantLasting(lasting...)

	server = startPostgres(t, dir, port)
	c.awaitNoFinding(finding.PostgresDown)
	c.awaitNoFinding(finding.OutboxFull)

	headcount("dismiss", string(finding.RowsRefused)).want(t, 0, "")
	c.awaitNoFinding(finding.RowsRefused)
	writeMany(t, n, "unwanted", 2, want)
	// A node may get the record, which ends the dismissal, before the report that has the new words.
	c.awaitFindings(findingWithin, "the new rows being counted", func(list []finding.Finding) bool {
		return slices.ContainsFunc(list, func(f finding.Finding) bool {
			return f.Code == finding.RowsRefused && strings.Contains(f.Message, "3 writes")
		})
	})

	execute(t, database, releaseQuarantine)
	loseable()
	c.awaitNoFinding(finding.RowsRefused)
	c.awaitFinding(finding.PostgresGap, "")
	headcount("verify", "--dsn", database, "--close-gaps").want(t, 0, "closed 1 gap")
	c.awaitNoFinding(finding.PostgresGap)
}

// A lock holds the copy up without a failure, since the URL takes the time limits away.
func TestFindingOfACopyThatIsBehind(t *testing.T) {
	parallelLight(t)
	database, want := newDatabase(t), model{}
	c := startCluster(t, settings{shards: 1, postgresURL: database + "&lock_timeout=0&statement_timeout=0"})
	writeMany(t, c.nodes[0], "first", 1, want)
	verifySettled(t, c.nodes, true)
	locker, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	defer locker.Close(t.Context())
	if _, err := locker.Exec(t.Context(), `BEGIN; LOCK users`); err != nil {
		t.Fatal(err)
	}
	writeMany(t, c.nodes[0], "late", 1, want)
	c.awaitFindings(time.Minute+findingWithin, "postgres-behind alone", func(list []finding.Finding) bool {
		list = slices.DeleteFunc(list, func(f finding.Finding) bool { return !strings.HasPrefix(string(f.Code), "postgres-") })
		return len(list) == 1 && list[0].Code == finding.PostgresBehind
	})
	if _, err := locker.Exec(t.Context(), `ROLLBACK`); err != nil {
		t.Fatal(err)
	}
	c.awaitNoFinding(finding.PostgresBehind)
	verify(t, c.nodes, want, 60, database)
}
