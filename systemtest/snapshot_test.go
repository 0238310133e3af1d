package systemtest

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// A node that was away for longer than the others kept their logs catches up
// through a snapshot, and holds the same state.
func TestSnapshotRestore(t *testing.T) {
	harness.ParallelHeavy(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{
		PostgresURL: database,
		Raft:        map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"},
		LogLevel:    "debug", // what Raft says of its snapshots
	})
	options := workload.Usual(t)
	options.Writes = max(options.Writes, 30_000) // fewer bytes would not push a log along
	load := workload.Start(t, harness.Bases(c.Nodes), options)

	load.Reach(load.Percent(10))
	away := c.Nodes[2]
	c.Kill(away)
	// What was on its way to it then has been applied by the others after that much more.
	load.Reach(load.Percent(15))
	reached := indexes(t, c.FirstRunning())
	harness.Eventually(t, 2*time.Minute, "every log starting after the node that is away", func() error {
		for _, n := range c.Running() {
			for shard, index := range reached {
				if first := firstKept(t, n, shard); first <= index {
					return fmt.Errorf("%s keeps shard %d from index %d, and the node stopped at %d", n.ID, shard, first, index)
				}
			}
		}
		return nil
	})
	c.Start(away)
	c.WaitReady(away)

	result := load.Finish()
	workload.Verify(t, c.Nodes, result.Model, 60, database)
	wantInstalled(t, away, len(reached))

	// And everything is in the nodes' own snapshots and logs too.
	c.Kill(c.Nodes...)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	workload.Verify(t, c.Nodes, result.Model, 60, database)
}

// wantInstalled wants a node, which logs for debugging, to have got a snapshot of every
// shard from another.
func wantInstalled(t *testing.T, n *harness.Node, shards int) {
	t.Helper()
	log, err := os.ReadFile(n.Log)
	if err != nil {
		t.Fatal(err)
	}
	if installed := strings.Count(strings.ToLower(string(log)), "installed remote snapshot"); installed < shards {
		t.Errorf("%s installed %d snapshots for %d shards", n.ID, installed, shards)
	}
}

// indexes returns the index of each of a node's replicas.
func indexes(t *testing.T, n *harness.Node) map[int]uint64 {
	t.Helper()
	view, err := harness.GetCluster(context.Background(), n.Base)
	if err != nil {
		t.Fatal(err)
	}
	at := map[int]uint64{}
	for i, shard := range view.Shards {
		replica, ok := view.Own(i)
		if !ok {
			t.Fatalf("%s lists no replica of its own of shard %d", n.ID, shard.Shard)
		}
		at[shard.Shard] = replica.Index
	}
	return at
}

// compacting is what Raft logs when it removes entries from the front of a log.
var compacting = regexp.MustCompile(`raft\.shard-(\d+): compacting logs" .* raft\.to=(\d+)`)

// firstKept returns the first index in a node's log of a shard, by its own account.
func firstKept(t *testing.T, n *harness.Node, shard int) uint64 {
	t.Helper()
	log, err := os.ReadFile(n.Log)
	if err != nil {
		t.Fatal(err)
	}
	var first uint64
	for _, line := range compacting.FindAllSubmatch(log, -1) {
		if string(line[1]) != strconv.Itoa(shard) {
			continue
		}
		to, err := strconv.ParseUint(string(line[2]), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		first = max(first, to+1)
	}
	return first
}
