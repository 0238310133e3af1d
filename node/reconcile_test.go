package node

import (
	"slices"
	"testing"
	"time"

	"headcount/cluster"
)

func TestFailedTransfersBackOff(t *testing.T) {
	n, replicas := startShard(t)
	servers, to := n.newReconciler(replicas[0].group, n.logger), replicas[1].self
	servers.group = replicas[2].group // which does not lead, so its transfers fail
	eventually(t, "the follower may lead", func() bool { return servers.mayLead(to) }, func() any { return nil })
	for _, want := range []time.Duration{transferPauseMin, 2 * transferPauseMin} {
		if servers.transfer(t.Context(), to); servers.mayLead(to) || servers.transfers[to].pause != want {
			t.Errorf("the next attempt: %+v, want one in %v", servers.transfers[to], want)
		}
	}
}

// The successor votes, and then dies.
func TestAReplicaStaysUntilItsSuccessorFollows(t *testing.T) {
	c := startPlaced(t, 4, 1)
	n := c.nodes["n1"]
	c.stop("n4")
	if err := n.propose(t.Context(), cluster.Command{Move: &cluster.Move{Voters: []string{"n1", "n2", "n4"}}}); err != nil {
		t.Fatal(err)
	}
	group := n.core.Load().shards[0].replica.Load().group
	if err := group.AddVoter(t.Context(), "n4"); err != nil {
		t.Fatal(err)
	}
	if time.Sleep(6 * reconcileEvery); !slices.Contains(group.Voters(), "n3") || !n.document.Newest().Shards[0].IsOn("n3") {
		t.Errorf("n3 is given up: the voters are %v", group.Voters())
	}
	c.startAgain("n4")
	eventually(t, "the move ends", func() bool { return !n.document.Newest().Shards[0].IsOn("n3") }, func() any { return group.Servers() })
}
