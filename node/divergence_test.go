package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"headcount/fsm"
	"headcount/node/internal/peers"
)

// alter gives one replica alone another state at the index that it has. Nothing may be written meanwhile.
func alter(r *replica) {
	batch := fsm.Batch{Origin: "nobody", Epoch: 1, Sequence: 1, Count: 1, Records: fsm.AppendRecord(nil, put("nobody", "s", nextWeek))}
	r.machine.Apply(&raft.Log{Index: r.machine.Index(), Data: fsm.AppendBatch(fsm.AppendBatchHeader(nil, 0), batch)})
}

// A replica with another state than a majority's stops answering and gets theirs, be it the leader or not.
func TestReplicaThatDiffersFromAMajorityHeals(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	c.election = steady
	c.startAll()
	for i, id := range c.nodes["n1"].document.Applied().Holders(0)[:2] { // the preferred leader first
		if _, _, err := c.nodes[id].Write(put(fmt.Sprint(i), "s", nextWeek)); err != nil {
			t.Fatal(err)
		}
		c.sameEverywhere()
		altered := c.nodes[id].core.Load().shards[0].replica.Load()
		alter(altered)
		eventually(t, id+" is found to differ", func() bool { return altered.damaged.Load() != nil }, func() any { return c.nodes[id].Status().Shards })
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
	c := newTestCluster(t, 3, 1)
	c.election = steady
	c.startAll()
	if _, _, err := c.nodes["n1"].Write(put("ann", "s", nextWeek)); err != nil {
		t.Fatal(err)
	}
	c.stop("n3")
	c.awaitReady()
	alter(c.nodes["n1"].core.Load().shards[0].replica.Load())
	for _, n := range c.nodes {
		wantReason(t, n, "no majority that agrees")
	}
	for id, n := range c.nodes {
		var refused *NotApplied
		if _, _, err := n.Write(put("bob", "s", nextWeek)); !errors.As(err, &refused) || !strings.Contains(refused.Reason, "no majority that agrees") {
			t.Errorf("a write on %s: %v", id, err)
		}
	}
	c.start(c.addresses[2], "")
	c.awaitReady()
	for id := range c.nodes {
		if got := c.count(id, "s"); got != 1 {
			t.Errorf("%s counts %d, want 1", id, got)
		}
	}
	c.sameEverywhere()
}

func TestDigestsJudge(t *testing.T) {
	three := []string{"a", "b", "c"}
	for _, test := range []struct {
		name   string
		noted  string // node, index, digest
		voters []string
		want   verdict
	}{
		{"nothing known", "", three, undisputed},
		{"all the same", "a1x b1x c1x", three, undisputed},
		{"another is wrong", "a1x b1y c1x", three, undisputed},
		{"this one is wrong", "a1x b1y c1y", three, wrong},
		{"as a nonvoter", "a1x b1y c1y", []string{"b", "c"}, wrong},
		{"two differ", "a1x b1y", three, disputed},
		{"all differ", "a1x b1y c1z", three, disputed},
		{"two and two", "a1x b1x c1y d1y", []string{"a", "b", "c", "d"}, disputed},
		{"newer ones tell nothing", "a1x b1y a2x b3y", three, disputed},
		{"a newer majority", "a1x b1y a2x c2x", three, undisputed},
		{"an older majority", "a1x b1x c1x a2x b2y", three, disputed},
		{"the other has left", "a1x b1y", []string{"a"}, undisputed},
	} {
		d := &digests{byIndex: make(map[uint64]map[string]string)}
		for _, n := range strings.Fields(test.noted) {
			d.note(n[:1], peers.DigestAt{Index: uint64(n[1] - '0'), Digest: n[2:]})
		}
		if got, _ := d.judge("a", test.voters); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

// Under load, replicas are never at the same index when they report.
func TestReplicasNoteDigestsAtTheSameIndexes(t *testing.T) {
	m := replicaMachine{&replica{machine: fsm.New(fsm.Config{BucketSeconds: 60, BlockBytes: 1 << 10}), digests: &digests{byIndex: make(map[uint64]map[string]string)}}}
	for index := uint64(1); index <= 2*digestEvery+5; index++ {
		m.Apply(&raft.Log{Index: index, Data: fsm.AppendAck(nil, 0)})
	}
	if at := m.digests.shared.Load(); at == nil || at.Index != 2*digestEvery || at.Digest == "" || len(m.digests.byIndex) != 2 {
		t.Errorf("noted %v, the last is %v", m.digests.byIndex, at)
	}
}
