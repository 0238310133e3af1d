package node

import (
	"slices"
	"testing"

	"headcount/cluster"
)

// The successor votes, and then dies.
func TestAReplicaStaysUntilItsSuccessorFollows(t *testing.T) {
	long(t)
	c := startPlaced(t, 4, 1)
	n := c.nodes["n1"]
	c.stop("n4")
	if err := n.topology.Propose(t.Context(), cluster.Command{Move: &cluster.Move{Voters: []string{"n1", "n2", "n4"}}}); err != nil {
		t.Fatal(err)
	}
	group := n.shards.Core().Shards[0].Replica.Load().Group
	if err := group.AddVoter(t.Context(), "n4"); err != nil {
		t.Fatal(err)
	}
	if c.awaitServersHeld(); !slices.Contains(group.Voters(), "n3") || !n.document.Newest().Shards[0].IsOn("n3") {
		t.Errorf("n3 is given up: the voters are %v", group.Voters())
	}
	c.startAgain("n4")
	eventually(t, "the move ends", func() bool { return !n.document.Newest().Shards[0].IsOn("n3") }, func() any { return group.Servers() })
}
