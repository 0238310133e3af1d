package systemtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/finding"
	"headcount/internal/testenv/bouncer"
	"headcount/internal/wait"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// administered is a cluster whose role owns nothing, and may not use PL/pgSQL.
type administered struct {
	*harness.Cluster
	t                *testing.T
	owner, role, dsn string // owner and dsn are URLs
}

func newAdministered(t *testing.T) *administered {
	a := &administered{t: t, owner: postgres.NewDatabase(t), role: "role_" + strings.ToLower(rand.Text())}
	harness.Command(t, "migrate", "up", "--dsn", a.owner).Want(t, 0, "")
	a.execute(`CREATE ROLE nodes LOGIN PASSWORD 'p'; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO nodes;
		REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC`)
	address, err := url.Parse(a.owner)
	if err != nil {
		t.Fatal(err)
	}
	address.User = url.UserPassword(a.role, "p")
	a.dsn = address.String()
	return a
}

// execute runs statements as the owner. They call the role "nodes".
func (a *administered) execute(sql string) {
	postgres.Execute(a.t, a.owner, strings.ReplaceAll(sql, "nodes", a.role))
}

// start returns once ann's membership of vip is copied.
func (a *administered) start(nodes, shards int) {
	a.Cluster = harness.NewCluster(a.t, nodes, harness.Settings{Shards: shards, PostgresURL: a.dsn, More: "http: {member_lists: true, stop_delay: 0s}\n"})
	a.StartAll()
	a.Settings.PostgresURL = a.owner // for the harness, which must not take the nodes' connections
	a.WaitReady(a.Nodes...)
	workload.MustWriteEventually(a.t, a.Nodes[0], workload.Lasting("ann", "vip"))
	a.awaitNumber(`SELECT count(*) FROM users`, 1)
}

func (a *administered) command(args ...string) harness.Result {
	return harness.Command(a.t, append(args, "--url", a.Nodes[0].Base)...)
}

func (a *administered) awaitNumber(sql string, want int64) {
	a.t.Helper()
	harness.Eventually(a.t, 25*time.Second, sql, func() error {
		if got := postgres.Number(a.t, a.owner, sql); got != want {
			return fmt.Errorf("%d, want %d", got, want)
		}
		return nil
	})
}

func (a *administered) awaitList(n *harness.Node, status int, words string) {
	a.t.Helper()
	harness.Eventually(a.t, 20*time.Second, "a list from "+n.ID, func() error {
		return harness.WantReply("GET", n.Base+"/segments/vip/users", "", status, words)
	})
}

func (a *administered) awaitFailure(words string) {
	a.t.Helper()
	a.AwaitFindings(30*time.Second, words, func(found []finding.Finding) bool {
		return slices.ContainsFunc(found, func(f finding.Finding) bool {
			return f.Code == finding.PostgresDown && strings.Contains(f.Message, words)
		})
	})
}

// read has twelve clients of each node read lists and the feed until the test ends.
func (a *administered) read() {
	var readers sync.WaitGroup
	a.t.Cleanup(readers.Wait)
	ctx := a.t.Context()
	for _, n := range a.Nodes {
		for _, path := range slices.Repeat([]string{"/segments/vip/users", "/changes"}, 6) {
			readers.Go(func() {
				wait.Every(ctx, 500*time.Millisecond, func() { _ = harness.Get(ctx, n.Base+path, new(any)) }) // they may be refused
			})
		}
	}
}

func TestRowSecurityCausesErrors(t *testing.T) {
	harness.ParallelLight(t)
	a := newAdministered(t)
	a.start(1, 1)
	a.execute(`ALTER TABLE users ENABLE ROW LEVEL SECURITY`)
	a.awaitList(a.Nodes[0], 503, "row-level security")
	harness.Command(t, "export", "--dsn", a.dsn, "--no-wait").Want(t, 1, "row-level security")
	harness.Command(t, "export", "--dsn", a.dsn+"&row_security=on", "--no-wait").Want(t, 0, "")
	a.command("rm", "ann", "--suppress", "none").Want(t, 0, "")
	a.awaitFailure("row-level security")
	a.execute(`CREATE POLICY everything ON users USING (true)`)
	harness.Command(t, "export", "--dsn", a.dsn, "--no-wait").Want(t, 0, "")
	a.awaitNumber(`SELECT count(*) FROM users`, 0)

	a.execute(`ALTER TABLE users DISABLE ROW LEVEL SECURITY;
		CREATE TABLE source AS SELECT generate_series(1, 100) AS n; GRANT SELECT ON source TO nodes;
		ALTER TABLE source ENABLE ROW LEVEL SECURITY; CREATE POLICY half ON source USING (n <= 50)`)
	const query = `SELECT 'u' || n, 'half', 'never' FROM source`
	a.command("import", "--from", "postgres", "--dsn", a.dsn, "--query", query).Want(t, 1, "row_security=on")
	a.command("import", "--from", "postgres", "--dsn", a.dsn+"&row_security=on", "--query", query).Want(t, 0, "")
	a.awaitNumber(`SELECT count(*) FROM users`, 50)
	a.command("verify", "--dsn", a.dsn+"&row_security=on", "--query", query).Want(t, 0, "")
}

// The shards alone want more than PgBouncer's 20 connections.
func TestShardsAndReadersSharePgBouncersDefaultPool(t *testing.T) {
	harness.ParallelHeavy(t)
	a := newAdministered(t)
	a.dsn = bouncer.InSessionMode(t, a.dsn, harness.FreePorts(t, 1))
	a.execute(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.5); RETURN NULL; END';
		CREATE TRIGGER slow AFTER INSERT ON users EXECUTE FUNCTION slow()`)
	a.start(1, 24)
	a.read()
	workload.WriteMany(t, a.Nodes[0], "u", 500, workload.Model{})
	a.awaitNumber(`SELECT count(DISTINCT id) FROM users`, 501)
	a.command("rm", "ann", "--suppress", "none").Want(t, 0, "")
	a.awaitNumber(`SELECT count(DISTINCT id) FROM users`, 500)
	a.awaitList(a.Nodes[0], 200, "")
}

func TestFollowersRefuseReadersOnlyWhileTheCopyLacksAConnection(t *testing.T) {
	harness.ParallelLight(t)
	a := newAdministered(t)
	a.start(3, 1)
	follower := harness.AllBut(a.Nodes, a.LeaderOf(0))[0]
	a.execute(`REVOKE DELETE ON users FROM nodes`) // the copy connects anew after each failure
	a.command("rm", "ann", "--suppress", "none").Want(t, 0, "")
	a.awaitFailure("permission denied")
	if err := harness.WantReply("GET", follower.Base+"/changes", "", 200, ""); err != nil {
		t.Error(err)
	}

	a.execute(`ALTER ROLE nodes CONNECTION LIMIT 1`)
	a.awaitFailure("no connection left for the copy")
	a.awaitList(follower, 503, "no connection left for the copy")

	a.execute(`ALTER ROLE nodes CONNECTION LIMIT 8; GRANT DELETE ON users TO nodes`)
	a.awaitNumber(`SELECT count(*) FROM users`, 0)
	a.awaitList(follower, 200, "")
}

// Sixteen flushes wait for a lock.
func TestANodeKeepsToItsSmallestNumberOfConnections(t *testing.T) {
	harness.ParallelLight(t)
	a := newAdministered(t)
	a.dsn += "&pool_max_conns=2"
	a.start(1, 16)
	a.command("watch", "vip").Want(t, 0, "")
	a.read()
	locker, err := pgx.Connect(t.Context(), a.owner)
	if err == nil {
		defer locker.Close(context.Background())
		_, err = locker.Exec(t.Context(), `BEGIN; LOCK users IN SHARE MODE`)
	}
	if err != nil {
		t.Fatal(err)
	}
	workload.WriteMany(t, a.Nodes[0], "u", 500, workload.Model{})
	sqlOpen := `SELECT count(*) FROM pg_stat_activity WHERE usename = '` + a.role + `'`
	a.awaitNumber(sqlOpen+` AND wait_event = 'relation'`, 3)
	harness.Eventually(t, 20*time.Second, "a list that does not wait for the copy", func() error {
		return harness.WantReply("GET", a.Nodes[0].Base+"/segments/vip/users?consistency=local", "", 200, "ann")
	})
	if open := postgres.Number(t, a.owner, sqlOpen); open > 10 {
		t.Errorf("%d connections are open", open)
	}
	if _, err := locker.Exec(t.Context(), `ROLLBACK`); err != nil {
		t.Fatal(err)
	}
	a.awaitNumber(`SELECT count(DISTINCT id) FROM users`, 501)
	a.command("resync").Want(t, 0, "")
}
