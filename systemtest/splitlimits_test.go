package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
)

const (
	sqlKeepTables    = `create table users_then as table users; create table cursor_then as table headcount_cursor`
	sqlSetTablesBack = `truncate headcount_cursor, users; insert into users table users_then; insert into headcount_cursor table cursor_then`
)

// startToSplit starts one node with one shard, and writes a first user.
func startToSplit(t *testing.T, s settings) (*cluster, *node, model) {
	s.shards = 1
	c, want := newCluster(t, 1, s), model{}
	c.startAll()
	writeMany(t, c.nodes[0], "first", 1, want)
	verifySettled(t, c.nodes, true)
	return c, c.nodes[0], want
}

// fillOutbox writes about 300 KiB, in small entries.
func fillOutbox(t *testing.T, n *node, want model) {
	for i := range 15 {
		writeMany(t, n, fmt.Sprint(strings.Repeat("u", 80), i), 200, want)
	}
}

// userOfChild writes users until one belongs to shard 1, and returns that one.
func userOfChild(t *testing.T, n *node, want model) record {
	t.Helper()
	for i := range 100 {
		r := record{membership{fmt.Sprint("probe-", i), segments[0]}, time.Now().Add(time.Hour).Unix()}
		if strings.Contains(renewUser(t, n, &r, want).Get("Headcount-Version"), "1:") {
			return r
		}
	}
	t.Fatal("no user belongs to shard 1")
	return record{}
}

func renewUser(t *testing.T, n *node, r *record, want model) (header http.Header) {
	t.Helper()
	r.expiry += 3600
	eventually(t, 20*time.Second, "a write", func() error {
		got, err := send(t.Context(), postOf(n, *r))
		if header = got.header; err == nil && got.status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
	want.write(*r)
	return header
}

// awaitRow allows half the minute after which an idle stream writes its cursor anyway.
func awaitRow(t *testing.T, database string, r record) {
	t.Helper()
	eventually(t, 30*time.Second, "the child's row in PostgreSQL", func() error {
		rows, err := readTable(t.Context(), database)
		if err == nil && rows[r.membership] != r.expiry {
			err = fmt.Errorf("it ends at %d, want %d", rows[r.membership], r.expiry)
		}
		return err
	})
}

func TestASplitKeepsTheWindow(t *testing.T) {
	parallelLight(t)
	database := newDatabase(t)
	c, n, want := startToSplit(t, settings{postgresURL: database, postgres: map[string]string{"window_bytes_max": "512KiB"}})
	execute(t, database, sqlKeepTables)
	fillOutbox(t, n, want)
	verifySettled(t, c.nodes, true)
	runTool(t, "split", "4", "--url", n.base).want(t, 0, "4 shards")
	execute(t, database, sqlSetTablesBack)
	writeMany(t, n, "later", 100, want)
	verify(t, c.nodes, want, 60, database)
}

func TestASplitDuringAnOutageKeepsRoomInTheOutbox(t *testing.T) {
	parallelLight(t)
	dir, port := filepath.Join(postgresDir(t), "postgres"), freePorts(t, 1)
	server := startPostgres(t, dir, port)
	t.Cleanup(func() { server.Stop() }) // the last one started
	database := createDatabase(t, server.URL(), "systemtest")
	c, n, want := startToSplit(t, settings{postgresURL: database, postgres: map[string]string{"outbox_bytes_max": "512KiB"}})
	server.Kill()
	fillOutbox(t, n, want)
	runTool(t, "split", "4", "--url", n.base).want(t, 0, "4 shards")
	for i := range 5 {
		writeMany(t, n, fmt.Sprint("later", i), 1000, want)
	}
	server = startPostgres(t, dir, port)
	verify(t, c.nodes, want, 60, database)
}

// Only the child gets writes: after PostgreSQL is set back, after a restore, and after both.
func TestAChildCopiesWhileItsParentIsIdle(t *testing.T) {
	parallelLight(t)
	database, file := newDatabase(t), filepath.Join(t.TempDir(), "backup")
	c, n, want := startToSplit(t, settings{postgresURL: database})
	execute(t, database, sqlKeepTables)
	writeMany(t, n, "before", 100, want)
	runTool(t, "split", "--url", n.base).want(t, 0, "2 shards")
	user := userOfChild(t, n, want)
	verifySettled(t, c.nodes, true)
	setBack := func() { execute(t, database, sqlSetTablesBack) }
	restore := func() {
		runTool(t, "backup", "--url", n.base, "--to", file).want(t, 0, "wrote")
		c.kill(n)
		n.data = t.TempDir()
		c.offline(n, "restore", file).want(t, 0, "done")
		c.start(n)
	}
	for _, fault := range []func(){setBack, restore, setBack} {
		fault()
		renewUser(t, n, &user, want)
		awaitRow(t, database, user)
		verify(t, c.nodes, want, 60, database)
	}
}

// The surviving replica of the parent lacks its last writes before the split, which the child waits for.
func TestAChildCopiesAfterRecoveryFromALaggingParent(t *testing.T) {
	parallelLight(t)
	database, lagging := newDatabase(t), filepath.Join(t.TempDir(), "lagging")
	c, n, want := startToSplit(t, settings{postgresURL: database})
	c.kill(n)
	if err := os.CopyFS(lagging, os.DirFS(n.data)); err != nil {
		t.Fatal(err)
	}
	c.start(n)
	writeMany(t, n, "missed", 100, want)
	runTool(t, "split", "--url", n.base).want(t, 0, "2 shards")
	user := userOfChild(t, n, want)
	verifySettled(t, c.nodes, true)
	c.kill(n)
	if err := os.RemoveAll(filepath.Join(n.data, "groups", "shard-0")); err != nil {
		t.Fatal(err)
	}
	c.offline(n, "recover", "--yes", "--with", lagging).want(t, 0, "done")
	c.start(n)
	renewUser(t, n, &user, want)
	awaitRow(t, database, user)
}

// One node of three has a limit, with a budget of 2 MiB. Its shard has thousands of segments, which each half
// would have again. The node that is asked has no limit.
func TestNoSplitFillsTheMemoryOfAnyNode(t *testing.T) {
	parallelHeavy(t)
	c := newCluster(t, 3, settings{shards: 1})
	asked, small := c.nodes[0], c.nodes[2]
	c.startAll()
	c.waitReady(c.nodes...)
	restartSmall := func(more string) {
		c.kill(small)
		c.settings.more = more
		c.start(small)
		c.waitReady(c.nodes...)
	}
	restartSmall("write: {memory_bytes_max: 16MiB}\n")
	var body []byte
	for i := range 90_000 {
		body = fmt.Appendf(body, "{\"ID\":\"u%d\",\"segment\":\"s%d\"}\n", i, i%3000)
	}
	eventually(t, 30*time.Second, "writes", func() error {
		got, err := send(t.Context(), request{method: http.MethodPost, url: asked.base + "/users", contentType: "application/x-ndjson", body: body})
		if err == nil && got.status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
	runTool(t, "set", "cluster.split_at", "1MiB", "--url", asked.base).want(t, 0, "set")
	c.awaitFinding(finding.SplitBlocked, "")
	waitSaying(t, "held back: node n3", "status", "--url", asked.base)
	runTool(t, "split", "--url", asked.base).want(t, 1, "node n3 would")
	for until := time.Now().Add(2 * time.Second); time.Now().Before(until); time.Sleep(100 * time.Millisecond) { // the leader decides every second
		if writeMany(t, asked, "more", 1, model{}); c.shards() != 1 {
			t.Fatal("the shard has split")
		}
	}
	restartSmall("")
	waitPlaced(t, c.nodes, 2)
	c.awaitNoFinding(finding.SplitBlocked)
}
