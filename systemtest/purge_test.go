package systemtest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"headcount/internal/finding"
	"headcount/internal/testenv"
)

const purgeWithin = 10 * time.Second

// tracesOf lists the nodes' files and logs that have an ID, deleted ones that are open too, and a new backup if it does.
func tracesOf(t *testing.T, id string, nodes ...*node) (traces []string) {
	t.Helper()
	for _, n := range nodes {
		traces = append(traces, testenv.FilesWith(t, n.data, id)...)
		traces = append(traces, testenv.OpenFilesWith(n.process.cmd.Process.Pid, n.data, id)...)
		traces = append(traces, testenv.FilesWith(t, n.log, id)...)
	}
	if isInBackup(t, id, nodes[0]) {
		traces = append(traces, "a new backup")
	}
	return traces
}

func isInBackup(t *testing.T, id string, n *node) bool {
	t.Helper()
	backup := runTool(t, "backup", "--url", n.base, "--to", "-")
	backup.want(t, 0, "")
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // fails for a bad option only
	defer decoder.Close()
	content, err := decoder.DecodeAll([]byte(backup.stdout), nil)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Contains(content, []byte(id))
}

func waitOutOfBackups(t *testing.T, id string, n *node) {
	t.Helper()
	eventually(t, 30*time.Second, "the window to be trimmed", func() error {
		if isInBackup(t, id, n) {
			time.Sleep(time.Second)
			return fmt.Errorf("a new backup has %s", id)
		}
		return nil
	})
}

// wantNoTraces looks at a deadline. A machine that is busy with other tests gets as much time again, and the log says so.
func wantNoTraces(t *testing.T, deadline time.Time, id string, nodes ...*node) {
	t.Helper()
	time.Sleep(time.Until(deadline))
	eventually(t, purgeWithin, "the purge", func() error {
		if traces := tracesOf(t, id, nodes...); len(traces) > 0 {
			t.Logf("LATE: %v after the deadline, %s is in %v", time.Since(deadline).Round(time.Second), id, traces)
			return fmt.Errorf("%s is in %v", id, traces)
		}
		return nil
	})
}

// The user is written before the splits that make four shards, so parents have the ID too. Nothing is written after
// the erasure.
func TestErasedUserLeavesAllFiles(t *testing.T) {
	for _, store := range []string{"wal", "bolt"} {
		t.Run(store, func(t *testing.T) {
			parallelLight(t)
			const id = "forget-me@example.com"
			database, want := newDatabase(t), model{}
			c := startCluster(t, settings{shards: 1, postgresURL: database, raft: map[string]string{"log_store": store}})
			up, down, base := c.nodes[:2], c.nodes[2], c.nodes[0].base
			runTool(t, "put", id, "vip", "--url", base).want(t, 0, "created")
			writeMany(t, up[0], "stays", 5000, want)
			runTool(t, "split", "4", "--url", base).want(t, 0, "4 shards")
			runTool(t, "put", id, "sports", "--url", base).want(t, 0, "created")
			verifySettled(t, c.nodes, true)
			c.kill(down)
			runTool(t, "rm", id, "--suppress", "30d", "--url", base).want(t, 0, "erased")
			verifySettled(t, up, true)
			traces := strings.Join(tracesOf(t, id, up...), " ")
			if !strings.Contains(traces, "a new backup") || !strings.Contains(traces, "snapshots") || store == "wal" && !strings.Contains(traces, "journal") {
				t.Fatalf("before the purge, the ID is only in %s", traces)
			}

			deadline := time.Now().Add(purgeWithin)
			runTool(t, "set", "cluster.purge_within", purgeWithin.String(), "--url", base).want(t, 0, "set")
			wantNoTraces(t, deadline, id, up...)

			c.start(down)
			c.waitReady(down)
			wantNoTraces(t, time.Now().Add(purgeWithin), id, down)

			// With the setting in force from the start. A write that is refused has the ID too.
			runTool(t, "put", id, "vip", "--url", base).want(t, 0, "suppressed")
			runTool(t, "put", "too-"+id, "vip", "--url", base).want(t, 0, "created")
			runTool(t, "rm", "too-"+id, "--url", base).want(t, 0, "erased")
			wantNoTraces(t, time.Now().Add(purgeWithin), id, c.nodes...)
			verify(t, c.nodes, want, 60, database)
		})
	}
}

// Purges cut the logs every few seconds, while writes go on and nodes are killed.
func TestPurgesUnderLoadLoseNothing(t *testing.T) {
	for _, store := range []string{"wal", "bolt"} {
		t.Run(store, func(t *testing.T) {
			parallelHeavy(t)
			database := newDatabase(t)
			c := startCluster(t, settings{
				shards: 4, postgresURL: database, cluster: map[string]string{"purge_within": "10s"}, raft: map[string]string{"log_store": store},
			})
			load := startLoad(t, bases(c.nodes), loadOptions{writers: 8, writes: 10_000, perSecond: 500, bucketSeconds: 60, seed: 1})
			for i, n := range c.nodes {
				load.reach(load.share(30 + 20*i))
				c.kill(n)
				load.reach(load.share(40 + 20*i))
				c.start(n)
				c.waitReady(n)
			}
			verify(t, c.nodes, load.finish().model, 60, database)
			for _, n := range c.nodes {
				if len(testenv.FilesWith(t, n.log, "files purged")) == 0 {
					t.Errorf("%s has not purged", n.id)
				}
			}
		})
	}
}

// postgres.window_max holds although nothing is written, but an outage of PostgreSQL does not count. What was set aside is
// named when it is overdue, and stays.
func TestQuietClusterKeepsItsWindowShort(t *testing.T) {
	parallelLight(t)
	const early, id = "early@example.com", "quiet@example.com"
	database := newDatabase(t)
	c := newCluster(t, 1, settings{shards: 1, postgresURL: database})
	n := c.nodes[0]
	c.start(n)
	c.waitReady(n)
	const outage, repair = `alter table headcount_cursor rename column index to unreadable`, `alter table headcount_cursor rename column unreadable to index`

	// When the outage begins, one write is older than age and the other younger. That the first goes shows a trim.
	runTool(t, "put", early, "vip", "--url", n.base).want(t, 0, "created")
	first, written, age := time.Now(), time.Time{}, 2*time.Second
	for {
		time.Sleep(time.Until(first.Add(age + 2*time.Second)))
		written = time.Now()
		runTool(t, "put", id, "vip", "--url", n.base).want(t, 0, "")
		verifySettled(t, c.nodes, true)
		execute(t, database, outage)
		if age = time.Since(written).Truncate(time.Second) + 2*time.Second; written.Sub(first) >= age+time.Second {
			break
		}
		execute(t, database, repair) // the machine was too slow
	}
	waitSaying(t, "does NOT take the outbox", "status", "--url", n.base)
	time.Sleep(time.Until(written.Add(2 * age))) // both are too old now, if the outage counts
	runTool(t, "set", "postgres.window_max", age.String(), "--url", n.base).want(t, 0, "set")
	if waitOutOfBackups(t, early, n); !isInBackup(t, id, n) {
		t.Error("the outage has shortened the window")
	}
	execute(t, database, repair)
	waitOutOfBackups(t, id, n)

	setAside := func(name string, written time.Time) string {
		dir := filepath.Join(n.data, "groups", name)
		file := filepath.Join(dir, "log.db")
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(file, []byte(id), 0o600), os.Chtimes(file, written, written)); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	// The scan that names the second has seen the first.
	aside, overdue := setAside("damaged-shard-0", time.Now()), setAside("damaged-shard-1", time.Now().AddDate(0, -1, 0))
	waitSaying(t, overdue+" was set aside", "status", "--url", n.base)
	if err := os.RemoveAll(overdue); err != nil {
		t.Fatal(err)
	}
	if got := runTool(t, "status", "--url", n.base); strings.Contains(got.stdout, aside) {
		t.Errorf("it is named before it is overdue:\n%s", got.stdout)
	}
	runTool(t, "set", "cluster.purge_within", "10s", "--url", n.base).want(t, 0, "set")
	waitSaying(t, aside+" was set aside", "status", "--url", n.base)
	if len(testenv.FilesWith(t, aside, id)) == 0 {
		t.Error("it was deleted")
	}
	c.awaitFinding(finding.DataSetAside, n.id)
	if err := os.RemoveAll(aside); err != nil {
		t.Fatal(err)
	}
	c.awaitNoFinding(finding.DataSetAside)
}
