package node

import (
	"fmt"
	"testing"

	"headcount/cluster"
)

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
	eventually(t, "two shards", func() bool { return len(n.shards.Core().Established()) == 2 }, func() any { return n.document.Newest().Shards })
	parent := n.shards.Core().Shards[0].Replica.Load()
	awaitLimit := func() {
		t.Helper()
		eventually(t, "half the limit, and room for what is owed", func() bool {
			s := parent.Machine.Stats()
			return s.Settings.OutboxBytesMax == half+uint64(s.OutboxBytes)
		}, func() any { return parent.Machine.Stats() })
	}
	for i, index := range indexes {
		if err := parent.Outbox().Ack(t.Context(), index); err != nil {
			t.Fatal(err)
		}
		if i == 0 { // so that the settings have the latest revision
			if err := n.topology.Propose(t.Context(), cluster.NextRevision()); err != nil {
				t.Fatal(err)
			}
		}
		awaitLimit()
	}
}
