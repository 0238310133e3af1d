package systemtest

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// wantNoResyncWarning waits until the status of each node has stopped asking for one.
func wantNoResyncWarning(t *testing.T, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		eventually(t, 20*time.Second, "the warnings ending", func() error {
			if got := runTool(t, "status", "--url", n.base); got.status != 0 || strings.Contains(got.stdout, "resync") {
				return errors.New(got.stdout + got.stderr)
			}
			return nil
		})
	}
}

// forget takes a user out of the model.
func (m model) forget(id string) {
	maps.DeleteFunc(m, func(key membership, _ int64) bool { return key.id == id })
}

// suppressMany suppresses enough of the users that writeMany has written to meet every shard.
func suppressMany(t *testing.T, n *node, prefix string, want model) (ids []string) {
	t.Helper()
	for i := range 24 {
		id := fmt.Sprintf("%s-%d", prefix, i)
		eventually(t, 20*time.Second, "a suppression", func() error { return wantReply("DELETE", n.base+"/users/"+id+"?suppress=90d", "", 200, "erased") })
		want.forget(id)
		ids = append(ids, id)
	}
	return ids
}

func wantRefused(t *testing.T, n *node, ids []string) {
	t.Helper()
	for _, id := range ids {
		eventually(t, 20*time.Second, "the refusal of "+id, func() error {
			return wantReply("POST", n.base+"/users", fmt.Sprintf(`{"ID":%q,"segment":"again"}`, id), 200, "suppressed")
		})
	}
}

// The steps are those of docs/RECOVERY.md.
func TestResyncAfterARestore(t *testing.T) {
	parallelHeavy(t)
	database, file, want := newDatabase(t), filepath.Join(t.TempDir(), "backup"), model{}
	c := startCluster(t, settings{postgresURL: database, tickSchedule: "@every 1s"})
	n := c.nodes[0]
	headcount := func(args ...string) tool { return runTool(t, append(args, "--url", n.base)...) }
	writeMany(t, n, "before", 300, want)
	headcount("put", "long-ago", "past", "--expires-at", "1700000000").want(t, 0, "expired")
	headcount("put", "before-200", segments[0]+"-too", "--expires-at", "1700000000").want(t, 0, "expired")
	headcount("put", "long-ago", segments[0], "--expires-at", "1700000000").want(t, 0, "expired")
	for _, key := range []membership{{"long-ago", "past"}, {"before-200", segments[0] + "-too"}, {"long-ago", segments[0]}} {
		want[key] = 1700000000
	}
	headcount("put", "before-100", "emptied").want(t, 0, "created")
	headcount("split", "3").want(t, 0, "")
	var now int64
	eventually(t, 20*time.Second, "a tick with the users", func() error {
		now = time.Now().Unix() - 2
		return wantReply("GET", fmt.Sprintf("%s/segments/emptied/history?to=%d", n.base, now), "", 200, `"usersCount":1`)
	})
	headcount("backup", "--to", file).want(t, 0, "wrote")

	suppressed := suppressMany(t, n, "before", want)
	headcount("split", "4").want(t, 0, "")
	headcount("rm", "before-50").want(t, 0, "erased")
	headcount("rm", "before-51", segments[0]).want(t, 0, "deleted")
	want.forget("before-50")
	want.forget("before-51")
	headcount("empty", "emptied").want(t, 0, "emptied")
	writeMany(t, n, "after", 100, want)
	waitCopied(t, n)
	verifySettled(t, c.nodes, true)
	execute(t, database, `do $$ begin assert (select count(*) from headcount_suppressions) = 24; end $$`)

	c.kill(c.nodes...)
	for _, each := range c.nodes {
		each.data = t.TempDir()
	}
	c.offline(n, "restore", file).want(t, 0, "until you run\nheadcount resync")
	c.startAll()
	c.waitReady(c.nodes...)
	waitSaying(t, "CRITICAL resync-needed", "status", "--url", c.nodes[2].base)
	headcount("get", suppressed[0]).want(t, 0, segments[0])
	headcount("put", suppressed[1], "too-early").want(t, 0, "created") // the cluster does not know better yet

	done := runTool(t, "resync", "--url", c.nodes[1].base)
	done.want(t, 0, "memberships: 374, segments: 1, emptied segments: 2, suppressions: 24")
	done.want(t, 0, "erased there again: 1")
	wantRefused(t, c.nodes[2], suppressed)
	for _, id := range append(suppressed, "before-50", "before-51") {
		if err := wantReply("GET", n.base+"/users/"+id+"?consistency=linearizable", "", 200, `"segments":[]`); err != nil {
			t.Error(err)
		}
	}
	verify(t, c.nodes, want, 60, database) // with the expired rows
	if err := wantReply("GET", fmt.Sprintf("%s/segments/emptied/history?to=%d", n.base, now), "", 200, `"usersCount":1`); err != nil {
		t.Error(err)
	}
	wantNoResyncWarning(t, c.nodes)
}

func TestResyncWhenOnlyPostgresIsLeft(t *testing.T) {
	parallelHeavy(t)
	database, want := newDatabase(t), model{}
	old := newCluster(t, 1, settings{postgresURL: database})
	old.offline(old.nodes[0], "restore", "--from", "postgres").want(t, 1, "no cluster has copied to this database")
	old.startAll()
	writeMany(t, old.nodes[0], "u", 300, want)
	suppressed := suppressMany(t, old.nodes[0], "u", want)
	verifySettled(t, old.nodes, true)
	old.kill(old.nodes...)

	stranger := newCluster(t, 1, settings{postgresURL: database})
	stranger.startAll()
	stranger.waitReady(stranger.nodes...)
	runTool(t, "resync", "--url", stranger.nodes[0].base).want(t, 1, "24 suppressions that were made under another hash key")
	runTool(t, "resync", "--force", "--url", stranger.nodes[0].base).want(t, 0, "warning: PostgreSQL has 24 suppressions")
	verify(t, stranger.nodes, want, 60, database)
	stranger.kill(stranger.nodes...)

	c := newCluster(t, 3, settings{postgresURL: database, shards: 3})
	c.offline(c.nodes[1], "restore", "--from", "postgres").want(t, 0, "suppressions: 24")
	c.startAll()
	c.waitReady(c.nodes...)
	waitSaying(t, "CRITICAL resync-needed", "status", "--url", c.nodes[0].base)
	runTool(t, "resync", "--url", c.nodes[0].base).want(t, 0, "memberships: 276, segments: 1, emptied segments: 0, suppressions: 24")
	wantRefused(t, c.nodes[2], suppressed)
	writeMany(t, c.nodes[2], "new", 100, want)
	verify(t, c.nodes, want, 60, database)
	wantNoResyncWarning(t, c.nodes)
}

func TestResyncWhoseNodeIsKilled(t *testing.T) {
	parallelHeavy(t)
	database, want := newDatabase(t), model{}
	c := startCluster(t, settings{postgresURL: database})
	runs, other := c.nodes[0], c.nodes[1]
	writeMany(t, other, "u", 3000, want)
	writeMany(t, other, "z", 1, want) // the last row in the table, and in either index
	verifySettled(t, c.nodes, true)
	execute(t, database, `delete from users where id = 'u-0'; alter table users rename to rows;
		create view users as select * from rows where id <> 'z-0' or current_query() not like '%ceil(%' or pg_sleep(600)::text = ''`)
	want.forget("u-0")

	var said strings.Builder
	resync := exec.CommandContext(t.Context(), headcountPath, "resync", "--url", runs.base)
	resync.Env, resync.Stderr = environWithoutSettings(), &said
	if err := resync.Start(); err != nil {
		t.Fatal(err)
	}
	waitSaying(t, ".resync-", "count", "--url", other.base)
	eventually(t, 20*time.Second, "writes being refused", func() error {
		return wantReply("DELETE", other.base+"/users/nobody", "", 503, "headcount resync is making")
	})
	c.kill(runs)
	if err := resync.Wait(); err == nil || !strings.Contains(said.String(), "run it again") {
		t.Errorf("%v: %s", err, &said)
	}
	execute(t, database, `select pg_terminate_backend(pid) from pg_stat_activity where datname = current_database() and wait_event = 'PgSleep';
		drop view users; alter table rows rename to users`)
	writeMany(t, other, "meanwhile", 10, want)
	waitSaying(t, "3011", "count", segments[0], "--url", other.base)

	c.start(runs)
	c.waitReady(c.nodes...)
	runTool(t, "resync", "--url", other.base).want(t, 0, "memberships: 3010, segments: 1, emptied segments: 0")
	verify(t, c.nodes, want, 60, database)
}
