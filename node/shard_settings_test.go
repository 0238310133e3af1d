package node

import (
	"fmt"
	"testing"

	"headcount/cluster"
	"headcount/fsm"
)

func TestLimitsOfAShardThatHasSplit(t *testing.T) {
	document := &cluster.State{Settings: cluster.Settings{OutboxBytesMax: 4000, OutboxWindowBytesMax: 1000}}
	for share, want := range map[fsm.OutboxShare][2]uint64{
		{}:             {4000, 1000},
		{Halvings: 2}:  {1000, 250},
		{Halvings: 20}: {1, 1},
		{Halvings: 2, OwnHalvings: 2, HeldBytes: 300, OwedBytes: 100}:   {1100, 550},
		{Halvings: 2, OwnHalvings: 2, HeldBytes: 5000, OwedBytes: 4000}: {4000, 1000},
		{Halvings: 2, OwnHalvings: 1, HeldBytes: 2500, OwedBytes: 2000}: {2000, 500},
	} {
		if got := shardSettings(document, share); [2]uint64{got.OutboxBytesMax, got.OutboxWindowBytesMax} != want {
			t.Errorf("%+v: %+v, want %v", share, got, want)
		}
	}
}

// Nothing else changes the cluster's document meanwhile.
func TestAParentGivesBackTheRoomOfOldEntries(t *testing.T) {
	const half = 1 << 29
	c := newTestCluster(t, 1, 1)
	c.replicas = 1
	c.startAll()
	n := c.nodes["n1"]
	var indexes []uint64
	for i := range 2 {
		_, at, err := n.Write(put(fmt.Sprint("u", i), "s", nextWeek))
		if err != nil {
			t.Fatal(err)
		}
		indexes = append(indexes, at.Index)
	}
	if err := n.Split(2); err != nil {
		t.Fatal(err)
	}
	eventually(t, "two shards", func() bool { return len(n.core.Load().established()) == 2 }, func() any { return n.document.Newest().Shards })
	parent := n.core.Load().shards[0].replica.Load()
	awaitLimit := func() {
		t.Helper()
		eventually(t, "half the limit, and room for what is owed", func() bool {
			s := parent.machine.Stats()
			return s.Settings.OutboxBytesMax == half+uint64(s.OutboxBytes)
		}, func() any { return parent.machine.Stats() })
	}
	for i, index := range indexes {
		if err := (&Outbox{parent}).Ack(t.Context(), index); err != nil {
			t.Fatal(err)
		}
		if i == 0 { // so that the settings have the latest revision
			if err := n.members.Propose(t.Context(), cluster.NextRevision()); err != nil {
				t.Fatal(err)
			}
		}
		awaitLimit()
	}
}
