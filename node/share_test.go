package node

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/node/backup"
	"headcount/node/internal/datadir"
	"headcount/node/internal/groups"
)

func TestSharesAreEvenAndInDifferentZones(t *testing.T) {
	s := &cluster.State{Birth: &cluster.Birth{Shards: 1}, Shards: []cluster.Shard{{}}, Nodes: map[string]cluster.Node{}}
	s.Settings.Replicas = 3
	for len(s.Shards) < 7 { // a quarter, and six eighths
		s.Shards = append(s.Shards, cluster.Shard{Parent: s.Widest()})
	}
	for i := range 12 {
		s.Nodes[fmt.Sprint("n", i)] = cluster.Node{Zone: fmt.Sprint(i / 4)}
	}
	placeBySize(s)
	held := map[string]float64{}
	for number, shard := range s.Shards {
		zones := map[string]bool{}
		for _, id := range shard.Voters {
			zones[s.Nodes[id].Zone] = true
			held[id] += math.Ldexp(1, -s.Halvings()[number])
		}
		if len(zones) != 3 {
			t.Errorf("shard %d is on %v", number, shard.Voters)
		}
	}
	for id, part := range held {
		if part != 0.25 {
			t.Errorf("%s holds %v of the users, want a quarter", id, part)
		}
	}
}

// stoppedWithData returns a stopped cluster with four shards and no placement, its only node's options, and the size of a shard.
func stoppedWithData(t *testing.T, users int) (c *testCluster, o Options, shardBytes int64) {
	c = newTestCluster(t, 1, 4)
	c.startAll()
	n := c.nodes["n1"]
	mustWriteAll(t, n, newUsers("s", users))
	shardBytes = n.shards.Core().Replicas()[0].Machine.UsedBytes()
	c.stop("n1")
	return c, n.options, shardBytes
}

func recoveredBackup(t *testing.T, o Options) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := RecoverToBackup(t.Context(), o, nil, &file, func(int, fsm.Stats) {}); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func restoreShare(o Options, file []byte) error {
	r, err := backup.NewReader(bytes.NewReader(file))
	if err == nil {
		_, err = RestoreShare(o, nil, r, func(int, fsm.Stats) {})
	}
	return err
}

func TestAShareMustFitItsNode(t *testing.T) {
	testenv.Slow(t)
	const limitPerBudget = 6 // in a node that is smaller than its reserve
	c, o, shardBytes := stoppedWithData(t, 40_000)
	file := recoveredBackup(t, o)
	o.DataDir, o.Replicas = t.TempDir(), 1
	for budget, want := range map[int64]string{shardBytes / 4: "shard 0 alone needs more", 2 * shardBytes: "would hold 4 of 4 shards"} {
		o.MemoryLimit = limitPerBudget * budget
		if err := restoreShare(o, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with a budget of %d for shards of %d: %v, want %q", budget, shardBytes, err, want)
		}
	}
	o.MemoryLimit = limitPerBudget * 2 * shardBytes
	o.Founders = append(o.Founders, c.newAddresses("n2"), c.newAddresses("n3"), c.newAddresses("n4"))
	if err := restoreShare(o, file[:len(file)-1]); err == nil {
		t.Error("a backup without its last byte is restored")
	}
	if err := restoreShare(o, file); err != nil {
		t.Errorf("with four nodes: %v", err)
	}
}

// One of the recovered replicas keeps lost writes, so its cursor must go back to what PostgreSQL has acknowledged: nothing.
func TestSharesOfARecoveredClusterWithoutPlacement(t *testing.T) {
	long(t)
	c, o, _ := stoppedWithData(t, 1000)
	dir, err := datadir.Open(o.DataDir, o.Self.ID, o.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(dir.Bar(datadir.Bar{LostAt: 1}, groups.ShardName(2)), dir.Close()); err != nil {
		t.Fatal(err)
	}
	file := recoveredBackup(t, o)

	c.dir, c.founders, c.addresses = t.TempDir(), 2, append(c.addresses, c.newAddresses("n2"))
	o.Founders, o.Replicas = c.addresses, 1
	for _, a := range c.addresses {
		o.Self, o.DataDir = a, filepath.Join(c.dir, a.ID)
		if err := restoreShare(o, file); err != nil {
			t.Fatal(err)
		}
	}
	c.startAll()
	for id, n := range c.nodes {
		if users, held := c.count(id, "s"), len(n.shards.Core().Replicas()); users != 1000 || held != 2 {
			t.Errorf("%s counts %d users and holds %d shards, want 1000 and 2", id, users, held)
		}
		if shared := n.document.Newest().Birth.Ancestors[0].Indexes; slices.Index(shared, 0) != 2 {
			t.Errorf("the logs part at %v, want 0 for shard 2", shared)
		}
	}

	// The way back to one node, whose snapshots carry no tag.
	c.stop("n1")
	c.stop("n2")
	if err := Recover(t.Context(), o, []string{filepath.Join(c.dir, "n1")}, true, func(int, fsm.Stats) {}); err != nil {
		t.Fatal(err)
	}
	c.start(o.Self, "")
	if users := c.count(o.Self.ID, "s"); users != 1000 {
		t.Errorf("after a recovery there are %d users, want 1000", users)
	}
}
