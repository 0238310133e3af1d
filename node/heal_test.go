package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A node whose data is damaged has all acknowledged writes again once a majority of the others
// is there. Until then it says why it is not ready, and has no vote: the one of the others that
// lacks writes cannot lead with it.
func TestDamagedReplicasHeal(t *testing.T) {
	t.Parallel()
	for _, damaged := range [][]string{
		{"groups/shard-0/wal"},
		{"groups/shard-0", "groups/shard-1"},
		{"groups/cluster/wal"},
		{"groups"},
	} {
		t.Run(strings.Join(damaged, ","), func(t *testing.T) {
			c := newTestCluster(t, 3, 2)
			c.startAll()
			c.awaitVoters()
			c.stop("n3")
			for i := range 50 {
				mustWrite(t, c.nodes["n1"], put(fmt.Sprint(i), "s", nextWeek))
			}
			c.stop("n1")
			c.stop("n2")
			for _, name := range damaged {
				if err := os.RemoveAll(filepath.Join(c.dir, "n2", name)); err != nil {
					t.Fatal(err)
				}
			}

			n2, n3 := c.start(c.addresses[1], ""), c.start(c.addresses[2], "")
			wantReason(t, n2, "is damaged here")
			wantReason(t, n2, "n1: cannot connect")
			if _, err := n2.Count(Read{}, []byte("s")); err == nil {
				t.Error("n2 answers")
			}
			for _, g := range n3.groups.All() {
				if g.IsLeader() && g.Name() == "shard-0" && strings.Contains(damaged[0], "shard-0") {
					t.Error("n3 leads shard 0 with the vote of a node that has forgotten writes")
				}
			}

			c.start(c.addresses[0], "")
			c.awaitReady()
			for id := range c.nodes {
				if got := c.count(id, "s"); got != 50 {
					t.Errorf("%s counts %d of 50", id, got)
				}
			}
			c.awaitVoters()
			mustWrite(t, n2, put("another", "s", nextWeek))
			c.sameEverywhere()
		})
	}
}

// awaitVoters waits until all nodes vote in all groups, and know that they have data of them.
func (c *testCluster) awaitVoters() {
	c.t.Helper()
	for _, n := range c.nodes {
		for _, g := range n.groups.All() {
			eventually(c.t, "all vote in "+g.Name(), func() bool { return len(g.Voters()) == len(c.nodes) && n.dir.Knows(g.Name()) }, func() any { return g.Voters() })
		}
	}
}

// wantReason waits until a node says that it is not ready, with these words.
func wantReason(t *testing.T, n *Node, words string) {
	t.Helper()
	var reasons []string
	eventually(t, "node "+n.options.Self.ID+" says "+words, func() bool {
		_, reasons = n.Ready()
		return slices.ContainsFunc(reasons, func(r string) bool { return strings.Contains(r, words) })
	}, func() any { return reasons })
}
