package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"headcount/fsm"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/node/internal/replica"
)

// alter gives one replica alone another state at the index that it has. Nothing may be written meanwhile.
func alter(r *replica.Replica) {
	batch := fsm.Batch{Origin: "nobody", Epoch: 1, Sequence: 1, Count: 1, Records: fsm.AppendRecord(nil, put("nobody", "s", nextWeek))}
	r.Machine.Apply(&raft.Log{Index: r.Machine.Index(), Data: fsm.AppendBatch(fsm.AppendBatchHeader(nil, 0), batch)})
}

// A replica with another state than a majority's stops answering and gets theirs, be it the leader or not.
func TestReplicaThatDiffersFromAMajorityHeals(t *testing.T) {
	testenv.Slow(t)
	c := newTestCluster(t, 3, 1)
	c.startAll()
	for i, id := range c.nodes["n1"].document.Applied().Holders(0)[:2] { // the preferred leader first
		mustWrite(t, c.nodes[id], put(fmt.Sprint(i), "s", nextWeek))
		c.sameEverywhere()
		altered := c.nodes[id].shards.Core().Shards[0].Replica.Load()
		alter(altered)
		eventually(t, id+" is found to differ", func() bool { return altered.Damage() != nil }, func() any { return c.nodes[id].Status().Shards })
		c.awaitReady()
		for id := range c.nodes {
			if got := c.count(id, "s"); got != int64(i+1) {
				t.Errorf("%s counts %d, want %d", id, got, i+1)
			}
		}
		c.sameEverywhere()
	}
}

// While two of three replicas are there and differ, nobody knows which one is wrong. The third decides.
func TestNoWritesWhileReplicasDifferWithoutAMajority(t *testing.T) {
	testenv.Slow(t)
	c := newTestCluster(t, 3, 1)
	c.startAll()
	mustWrite(t, c.nodes["n1"], put("ann", "s", nextWeek))
	c.stop("n3")
	c.awaitReady()
	alter(c.nodes["n1"].shards.Core().Shards[0].Replica.Load())
	for _, n := range c.nodes {
		wantReason(t, n, "no majority that agrees")
	}
	for id, n := range c.nodes {
		var refused *NotApplied
		if _, _, err := n.Write(put("bob", "s", nextWeek)); !errors.As(err, &refused) || !strings.Contains(refused.Reason, "no majority that agrees") {
			t.Errorf("a write on %s: %v", id, err)
		}
	}
	c.awaitFinding(finding.ReplicasDiffer, "")
	c.start(c.addresses[2], "")
	c.awaitReady()
	c.awaitNoFinding(finding.ReplicasDiffer)
	for id := range c.nodes {
		if got := c.count(id, "s"); got != 1 {
			t.Errorf("%s counts %d, want 1", id, got)
		}
	}
	c.sameEverywhere()
}
