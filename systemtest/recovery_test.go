package systemtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
)

// offline runs a command on the data directory of a node.
func (c *cluster) offline(n *node, args ...string) tool {
	c.t.Helper()
	return runTool(c.t, append(args, "--config", c.writeFile(c.nodes), "--node", n.id)...)
}

// waitSaying runs a command until it says these words.
func waitSaying(t *testing.T, words string, args ...string) {
	t.Helper()
	eventually(t, 20*time.Second, words, func() error {
		if got := runTool(t, args...); !strings.Contains(got.stdout+got.stderr, words) {
			return errors.New(got.stdout + got.stderr)
		}
		return nil
	})
}

// pastAndFuture is what a node says of the ticks before an instant, and of the days after it.
func pastAndFuture(t *testing.T, n *node, now int64) (all string) {
	t.Helper()
	for _, path := range []string{
		fmt.Sprintf("/segments/%s/history?to=%d", url.PathEscape(segments[0]), now),
		fmt.Sprintf("/segments/count?at=%d", now+86400), fmt.Sprintf("/segments/count?at=%d", now+100*86400),
	} {
		var got json.RawMessage
		if err := get(t.Context(), n.base+path+"&consistency=linearizable", &got); err != nil || !bytes.Contains(got, []byte("usersCount")) {
			t.Fatalf("%s: %s, %v", path, got, err)
		}
		all += string(got)
	}
	return all
}

// A backup is taken while PostgreSQL lags, and five other nodes go on from it. Then PostgreSQL is set back.
func TestBackupAndRestore(t *testing.T) {
	parallelHeavy(t)
	database := newDatabase(t)
	old := startCluster(t, settings{postgresURL: database, tickSchedule: "@every 1s"})
	base, file := old.nodes[1].base, filepath.Join(t.TempDir(), "backup")
	load := startLoad(t, bases(old.nodes), loadOptions{writers: 8, writes: 6000, perSecond: 2000, bucketSeconds: 60, seed: 1})
	load.reach(3000)
	runTool(t, "backup", "--url", base, "--to", file).want(t, 0, "wrote")
	runTool(t, "backup", "verify", file).want(t, 0, "intact")
	execute(t, database, `create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
		create trigger refuse before insert or update on headcount_cursor execute function refuse()`)
	want := load.finish().model
	writeMany(t, old.nodes[0], "waits", 100, want)
	runTool(t, "rm", "gone", "--suppress", "1d", "--url", base).want(t, 0, "erased")
	runTool(t, "set", "cluster.history_points", "777", "--url", base).want(t, 0, "set")
	now := time.Now().Unix() - 2
	before := pastAndFuture(t, old.nodes[0], now)
	whole := runTool(t, "backup", "--url", base, "--to", "-").stdout
	old.kill(old.nodes...)
	execute(t, database, `drop trigger refuse on headcount_cursor; create table users_then as table users; create table cursor_then as table headcount_cursor`)

	c := newCluster(t, 5, settings{postgresURL: database})
	writeText(t, whole[:len(whole)-1], file)
	c.offline(c.nodes[1], "restore", file).want(t, 1, "incomplete")
	writeText(t, whole, file)
	old.offline(old.nodes[0], "restore", file).want(t, 1, "has the data of a cluster")
	c.offline(c.nodes[1], "restore", file).want(t, 0, "done")
	c.offline(c.nodes[0], "restore", file).want(t, 0, "done") // by mistake
	for _, n := range c.nodes[1:] {
		c.start(n)
	}
	c.waitReady(c.nodes[1:]...)
	c.offline(c.nodes[0], "serve").want(t, 1, "another restore")
	c.nodes[0].data = t.TempDir()
	c.start(c.nodes[0])
	c.waitReady(c.nodes...)
	last := c.nodes[4]
	if after := pastAndFuture(t, last, now); after != before {
		t.Errorf("after the restore:\n%s\nbefore:\n%s", after, before)
	}
	runTool(t, "put", "gone", "vip", "--url", last.base).want(t, 0, "suppressed")
	runTool(t, "set", "--url", last.base).want(t, 0, " 777\n")
	writeMany(t, last, "new", 100, want)
	verify(t, c.nodes, want, 60, database)

	execute(t, database, `truncate headcount_cursor, users; insert into users table users_then; insert into headcount_cursor table cursor_then`)
	writeMany(t, last, "newer", 100, want)
	verify(t, c.nodes, want, 60, database)
}

// What was written after a backup is reported and comes back from PostgreSQL. So does everything, without one.
func TestWhatOnlyPostgresHas(t *testing.T) {
	parallelLight(t)
	database, file, want := newDatabase(t), filepath.Join(t.TempDir(), "backup"), model{}
	c := newCluster(t, 1, settings{postgresURL: database})
	n := c.nodes[0]
	c.start(n)
	writeMany(t, n, "before", 100, want)
	runTool(t, "backup", "--url", n.base, "--to", file).want(t, 0, "wrote")
	for i, restores := range []bool{true, true, false} {
		writeMany(t, n, fmt.Sprint("after", i), 100, want)
		verifySettled(t, c.nodes, true)
		c.kill(n)
		if n.data = t.TempDir(); restores {
			c.offline(n, "restore", file).want(t, 0, "done")
		}
		c.start(n)
		if c.waitReady(n); restores {
			waitSaying(t, "writes that the cluster lacks", "status", "--url", n.base)
		}
		runTool(t, "import", "--from", "postgres", "--dsn", database, "--url", n.base).want(t, 0, fmt.Sprintf("read %d records", len(want)))
		verify(t, c.nodes, want, 60, database)
	}
}

func TestRecoverFromOneSurvivor(t *testing.T) {
	parallelHeavy(t)
	database := newDatabase(t)
	c := startCluster(t, settings{postgresURL: database, raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}})
	want := startLoad(t, bases(c.nodes), loadOptions{writers: 8, writes: 8000, perSecond: 4000, bucketSeconds: 60, seed: 1}).finish().model
	lost, survivor := c.nodes[:2], c.nodes[2]
	c.kill(lost[0])
	writeMany(t, survivor, "last", 100, want) // so the survivor has all, but may not know that it is committed
	c.kill(lost[1])
	runTool(t, "leave", "n1", "--force", "--url", survivor.base).want(t, 1, "no majority: no answer from n1, n2")
	c.offline(survivor, "recover", "--yes").want(t, 1, "stop all nodes first")
	c.kill(survivor)
	c.offline(survivor, "recover").want(t, 1, "nothing was changed")
	c.offline(survivor, "recover", "--yes").want(t, 0, "until you run\nheadcount resync")
	c.start(survivor)
	c.waitReady(survivor)
	verify(t, c.running(), want, 60, database)
	c.awaitFinding(finding.ResyncNeeded, "")
	runTool(t, "resync", "--url", survivor.base).want(t, 0, "equal to PostgreSQL")
	c.awaitNoFinding(finding.ResyncNeeded)
	c.awaitFinding(finding.NodeNotJoined, lost[0].id)
	verify(t, c.running(), want, 60, database)

	for _, n := range lost {
		c.offline(n, "serve").want(t, 1, "was recovered or restored")
		if err := os.RemoveAll(n.data); err != nil {
			t.Fatal(err)
		}
		c.start(n)
	}
	c.waitReady(c.nodes...)
	c.awaitNoFinding(finding.NodeNotJoined)
	c.kill(survivor)
	writeMany(t, lost[0], "new", 100, want)
	c.start(survivor)
	c.waitReady(survivor)
	verify(t, c.nodes, want, 60, database)
}

// The version names a shard that the backup does not have.
func TestVersionsOutliveTheRestoreOfABackupFromBeforeASplit(t *testing.T) {
	parallelLight(t)
	c, file := newCluster(t, 1, settings{shards: 1}), filepath.Join(t.TempDir(), "backup")
	n := c.nodes[0]
	c.start(n)
	writeMany(t, n, "before", 10, model{})
	runTool(t, "backup", "--url", n.base, "--to", file).want(t, 0, "wrote")
	beginSplit(t, n, 2)
	emptied, err := send(t.Context(), request{method: http.MethodDelete, url: n.base + "/segments/none"})
	held := emptied.header.Get("Headcount-Version")
	if err != nil || !strings.Contains(held, ",1:") {
		t.Fatalf("%v with the version %q, %v", emptied, held, err)
	}
	c.kill(n)
	n.data = t.TempDir()
	c.offline(n, "restore", file).want(t, 0, "done")
	c.start(n)
	c.waitReady(n)
	for version, want := range map[string]int{held: http.StatusOK, "1:99999999999": http.StatusBadRequest} {
		for _, path := range []string{"/segments/count", "/users/before-1"} {
			got, err := send(t.Context(), request{method: http.MethodGet, url: n.base + path, header: map[string]string{"Headcount-Min-Version": version}})
			if err != nil || got.status != want {
				t.Errorf("%s at %s: %v, %v; want %d", path, version, got, err, want)
			}
		}
	}
}
