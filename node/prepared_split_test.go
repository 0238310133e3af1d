package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/node/internal/groups"
	"headcount/raftgroup"
)

// isPrepared reports whether the first snapshot that a node has of a shard has its leaves before its second header.
func isPrepared(t *testing.T, n *Node, shard uint32) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.dir.Groups(), groups.ShardName(shard), "snapshots", "1-*", "state.bin"))
	if err != nil || len(files) != 1 {
		t.Fatalf("%s has the snapshots %v of shard %d: %v", n.options.Self.ID, files, shard, err)
	}
	data, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	return data[1+4+binary.LittleEndian.Uint32(data[1:])+4] == 'L' // after the kind, length, payload and checksum of the first frame
}

func awaitShards(t *testing.T, n *Node, shards int) {
	t.Helper()
	eventually(t, fmt.Sprint(n.options.Self.ID, " has ", shards, " shards"), func() bool {
		c := n.shards.Core()
		return len(c.Established()) == shards && len(c.Replicas()) == shards
	}, func() any { return n.document.Newest() })
}

// Every replica that is up prepares, and one that is down holds nobody up. All start again from what that has left.
func TestSplitsArePreparedByTheReplicasThatAreUp(t *testing.T) {
	testenv.Slow(t)
	const users = 5_000
	c := newTestCluster(t, 3, 1)
	c.replicas = 3
	c.startAll()
	records := make([]fsm.Record, users)
	for i := range records {
		records[i] = put(fmt.Sprint("u", i), "all", nextWeek)
	}
	mustWriteAll(t, c.nodes["n1"], records)
	for _, child := range []uint32{1, 2} {
		if child == 2 {
			c.stop("n3")
		}
		eventually(t, "the split is taken", func() bool { return c.nodes["n1"].Split(int(child)+1) == nil }, func() any { return child })
		for id, n := range c.nodes {
			if awaitShards(t, n, int(child)+1); !isPrepared(t, n, child) {
				t.Errorf("%s has written shard %d while writes waited", id, child)
			}
		}
	}
	c.stop("n1")
	c.stop("n2")
	c.startAll()
	for id, n := range c.nodes {
		if awaitShards(t, n, 3); c.count(id, "all") != users {
			t.Errorf("%s counts %d users", id, c.count(id, "all"))
		}
	}
}

// A replica that arrives must not get the state from before a split, which is twice as large.
func TestAParentMovesOnlyWhenItsVotersHaveSnapshotsOfItsHalf(t *testing.T) {
	long(t)
	c := startPlaced(t, 3, 1)
	n := c.nodes["n1"]
	groupOn := func(id string) *raftgroup.Group { return c.nodes[id].shards.Core().Shards[0].Replica.Load().Group }
	await := func(what string, f func() bool) {
		eventually(t, what, f, func() any { return n.document.Newest().Shards })
	}
	await("the split is taken", func() bool { return n.Split(2) == nil })
	for id, node := range c.nodes {
		awaitShards(t, node, 2)
		await(id+" has a snapshot of the parent", func() bool {
			files, _ := filepath.Glob(filepath.Join(node.dir.Groups(), groups.ShardName(0), "snapshots", "*", "state.bin"))
			return len(files) > 0 && !groupOn(id).OwesSnapshot()
		})
	}

	var voters []string
	await("the leader of either half has moved", func() bool {
		s := n.document.Newest()
		voters = s.Shard(0).Voters
		return voters[0] != s.Shard(1).Voters[0]
	})
	n = c.nodes[voters[0]]
	follower, leader := groupOn(voters[1]), groupOn(voters[0])
	await("the preferred one leads", leader.IsLeader)
	follower.RequireSnapshot(math.MaxUint64)
	await("the leader knows that the follower lacks one", func() bool { theirs, _, _ := n.peers.Group(voters[1], leader.Name()); return theirs.Undivided })
	if err := n.topology.Propose(t.Context(), cluster.Command{Move: &cluster.Move{Voters: voters[:2]}}); err != nil {
		t.Fatal(err)
	}
	await("the third is to arrive again", func() bool { return len(n.document.Newest().Shard(0).Arriving) == 1 })
	c.awaitLogged("a new replica waits until the voters have snapshots from after the split", 1)
	waiting := leader.CommitIndex()
	await("the leader has looked again", func() bool { return leader.CommitIndex() >= waiting+3 }) // it commits a barrier each time
	if len(leader.Servers()) != 2 {
		t.Error("the third was added")
	}
	follower.RequireSnapshot(0)
	await("the third votes", func() bool { return len(leader.Voters()) == 3 })
}

// The document holds the shard in place for as long as its leader cannot begin, so somebody has to be told.
func TestAPreparationThatCannotBeginIsAFinding(t *testing.T) {
	long(t)
	c := newTestCluster(t, 1, 1)
	c.replicas = 1
	c.startAll()
	n := c.nodes["n1"]
	if _, _, err := n.Write(put("ann", "s", nextWeek)); err != nil {
		t.Fatal(err)
	}
	dir := n.dir.Groups() // the files that are open still work
	if err := errors.Join(os.Rename(dir, dir+"-away"), os.WriteFile(dir, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the split is taken", func() bool { return n.Split(2) == nil }, func() any { return n.document.Newest() })
	if f := c.awaitFinding(finding.SplitBlocked, "n1"); !slices.Equal(f.Shards, []int{0}) || !strings.Contains(f.Message, "not a directory") {
		t.Errorf("%#v", f)
	}
	if err := errors.Join(os.Remove(dir), os.Rename(dir+"-away", dir)); err != nil {
		t.Fatal(err)
	}
	awaitShards(t, n, 2)
	c.awaitNoFinding(finding.SplitBlocked)
}
