package systemtest

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"headcount/internal/testenv"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

const purgeWithin = 10 * time.Second

// tracesOf lists the nodes' files and logs that have an ID, deleted ones that are open too, and a new backup if it does.
func tracesOf(t *testing.T, id string, nodes ...*harness.Node) (traces []string) {
	t.Helper()
	for _, n := range nodes {
		traces = append(traces, testenv.FilesWith(t, n.Data, id)...)
		traces = append(traces, testenv.OpenFilesWith(n.Process.PID(), n.Data, id)...)
		traces = append(traces, testenv.FilesWith(t, n.Log, id)...)
	}
	if isInBackup(t, id, nodes[0]) {
		traces = append(traces, "a new backup")
	}
	return traces
}

func isInBackup(t *testing.T, id string, n *harness.Node) bool {
	t.Helper()
	backup := harness.Command(t, "backup", "--url", n.Base, "--to", "-")
	backup.Want(t, 0, "")
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // fails for a bad option only
	defer decoder.Close()
	content, err := decoder.DecodeAll([]byte(backup.Stdout), nil)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Contains(content, []byte(id))
}

func isInDump(t *testing.T, id, database string) bool {
	dump := postgres.Dump(t, database)
	return strings.Contains(dump, id) || strings.Contains(dump, hex.EncodeToString([]byte(id)))
}

func waitOutOfBackups(t *testing.T, id string, n *harness.Node) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, "the window to be trimmed", func() error {
		if isInBackup(t, id, n) {
			time.Sleep(time.Second)
			return fmt.Errorf("a new backup has %s", id)
		}
		return nil
	})
}

// The user is written before the splits that make four shards, so parents have the ID too. Nothing is written after
// the erasure. With the default store, the test looks once, at the deadline. With the other, it waits.
func TestErasedUserLeavesAllFiles(t *testing.T) {
	for _, store := range []string{"wal", "bolt"} {
		t.Run(store, func(t *testing.T) {
			harness.ParallelLight(t) // only beside the other store
			var grace time.Duration
			if store != "wal" {
				grace = time.Minute
			}
			const id = "forget-me@example.com"
			database, want := postgres.NewDatabase(t), workload.Model{}
			wantNoTraces := func(deadline time.Time, nodes ...*harness.Node) {
				t.Helper()
				time.Sleep(time.Until(deadline))
				harness.Eventually(t, grace, "the purge", func() error {
					if inDump, traces := isInDump(t, id, database), tracesOf(t, id, nodes...); inDump || len(traces) > 0 {
						return fmt.Errorf("%s is in %v; in a dump: %t", id, traces, inDump)
					}
					return nil
				})
			}
			c := harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: database, Raft: map[string]string{"log_store": store}, More: follow.Allowed})
			up, down, base := c.Nodes[:2], c.Nodes[2], c.Nodes[0].Base
			follow.Watch(t, up[0], "vip")
			harness.Command(t, "put", id, "vip", "--url", base).Want(t, 0, "created")
			workload.WriteMany(t, up[0], "stays", 5000, want)
			harness.Command(t, "split", "4", "--url", base).Want(t, 0, "4 shards")
			harness.Command(t, "put", id, "sports", "--url", base).Want(t, 0, "created")
			workload.VerifySettled(t, c.Nodes, true)
			c.Kill(down)
			harness.Command(t, "rm", id, "--suppress", "30d", "--url", base).Want(t, 0, "erased")
			workload.VerifySettled(t, up, true)
			traces := strings.Join(tracesOf(t, id, up...), " ")
			if !isInDump(t, id, database) || !strings.Contains(traces, "a new backup") || !strings.Contains(traces, "snapshots") || store == "wal" && !strings.Contains(traces, "journal") {
				t.Fatalf("before the purge, the ID is only in %s", traces)
			}

			deadline := time.Now().Add(purgeWithin)
			harness.Command(t, "set", "cluster.purge_within", purgeWithin.String(), "--url", base).Want(t, 0, "set")
			wantNoTraces(deadline, up...)

			c.Start(down)
			c.WaitReady(down)
			wantNoTraces(time.Now().Add(purgeWithin), down)

			// With the setting in force from the start. A write that is refused has the ID too.
			harness.Command(t, "put", id, "vip", "--url", base).Want(t, 0, "suppressed")
			harness.Command(t, "put", "too-"+id, "vip", "--url", base).Want(t, 0, "created")
			harness.Command(t, "rm", "too-"+id, "--suppress", "none", "--url", base).Want(t, 0, "erased")
			wantNoTraces(time.Now().Add(purgeWithin), c.Nodes...)
			workload.Verify(t, c.Nodes, want, 60, database)
		})
	}
}

// Purges cut the logs every few seconds, while writes go on and nodes are killed.
func TestPurgesUnderLoadLoseNothing(t *testing.T) {
	for _, store := range []string{"wal", "bolt"} {
		t.Run(store, func(t *testing.T) {
			harness.ParallelHeavy(t)
			database := postgres.NewDatabase(t)
			c := harness.StartCluster(t, harness.Settings{
				Shards: 4, PostgresURL: database, Cluster: map[string]string{"purge_within": "10s"}, Raft: map[string]string{"log_store": store},
			})
			load := workload.Start(t, harness.Bases(c.Nodes), workload.Options{Writers: 8, Writes: 10_000, PerSecond: 500, BucketSeconds: 60, Seed: 1})
			for i, n := range c.Nodes {
				load.Reach(load.Percent(30 + 20*i))
				c.Kill(n)
				load.Reach(load.Percent(40 + 20*i))
				c.Start(n)
				c.WaitReady(n)
			}
			workload.Verify(t, c.Nodes, load.Finish().Model, 60, database)
			for _, n := range c.Nodes {
				if len(testenv.FilesWith(t, n.Log, "files purged")) == 0 {
					t.Errorf("%s has not purged", n.ID)
				}
			}
		})
	}
}

// postgres.window_max holds although nothing is written, but an outage of PostgreSQL does not count.
func TestQuietClusterKeepsItsWindowShort(t *testing.T) {
	harness.ParallelLight(t)
	const early, id = "early@example.com", "quiet@example.com"
	database := postgres.NewDatabase(t)
	c := harness.NewCluster(t, 1, harness.Settings{Shards: 1, PostgresURL: database})
	n := c.Nodes[0]
	c.Start(n)
	c.WaitReady(n)
	const outage, repair = `alter table headcount_cursor rename column index to unreadable`, `alter table headcount_cursor rename column unreadable to index`

	// When the outage begins, one write is older than age and the other younger. That the first goes shows a trim.
	harness.Command(t, "put", early, "vip", "--url", n.Base).Want(t, 0, "created")
	first, written, age := time.Now(), time.Time{}, 2*time.Second
	for {
		time.Sleep(time.Until(first.Add(age + 2*time.Second)))
		written = time.Now()
		harness.Command(t, "put", id, "vip", "--url", n.Base).Want(t, 0, "")
		workload.VerifySettled(t, c.Nodes, true)
		postgres.Execute(t, database, outage)
		if age = time.Since(written).Truncate(time.Second) + 2*time.Second; written.Sub(first) >= age+time.Second {
			break
		}
		postgres.Execute(t, database, repair) // the machine was too slow
	}
	harness.WaitSaying(t, "does NOT receive writes", "status", "--url", n.Base)
	time.Sleep(time.Until(written.Add(2 * age))) // both are too old now, if the outage counts
	harness.Command(t, "set", "postgres.window_max", age.String(), "--url", n.Base).Want(t, 0, "set")
	if waitOutOfBackups(t, early, n); !isInBackup(t, id, n) {
		t.Error("the outage has shortened the window")
	}
	postgres.Execute(t, database, repair)
	waitOutOfBackups(t, id, n)
}
