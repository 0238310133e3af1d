package systemtest

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// waitCount waits until every node has a fresh and right count.
func waitCount(c *harness.WiredCluster, segment string, users int) {
	c.T.Helper()
	for _, n := range c.Nodes {
		harness.Eventually(c.T, 15*time.Second, n.ID+" counting "+segment, func() error {
			return harness.WantReply(http.MethodGet, n.Base+"/segments/"+segment+"/count?max_age=2s", "", http.StatusOK, fmt.Sprintf(`"usersCount":%d}`, users))
		})
	}
}

// The cluster group's leader drives replacements and joins. It cannot reach the leader of a shard
// that it does not hold, and later a new node.
func TestCutLinkStopsNoReplacementOrJoin(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartWired(t, 4)
	if c == nil {
		return
	}
	for segment, users := range map[string]int{"list": 1000, "new": 700, "other": 300} {
		importList(t, c.Nodes[0].Base, segment, "u", users).Want(t, 0, "")
	}
	view := c.WaitLed(4)
	leader := c.ByID(view.Cluster.Leader)
	elsewhere := slices.IndexFunc(view.Shards, func(s harness.ShardView) bool { return !slices.Contains(s.Voters, leader.ID) })
	far := c.ByID(view.Shards[elsewhere].Leader)
	third := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n != leader && n != far })]

	c.CutLink(leader, far)
	workload.WriteMany(t, leader, "during", 100, workload.Model{})
	if err := harness.WantReply(http.MethodPost, third.Base+"/segments/list/replace", `{"with":"new"}`, http.StatusOK, "replaced"); err != nil {
		t.Fatal(err)
	}
	waitCount(c, "list", 700)
	waitCount(c, "other", 300)
	c.WaitDetour(leader, far)
	c.Repair()

	joiner := c.AddNode()
	c.CutLink(leader, joiner)
	c.Start(joiner, "--join", third.Peer)
	c.WaitReady(joiner)
	waitCount(c, "list", 700)
}

// A shard splits while one of its followers cannot reach the cluster group's leader.
func TestCutLinkStopsNoSplit(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartWired(t, 1)
	if c == nil {
		return
	}
	view := c.WaitLed(1)
	first := c.ByID(view.Shards[0].Leader)
	for view.Cluster.Leader == first.ID { // the follower is to hear its shard's leader directly
		if err := first.Stop(); err != nil {
			t.Fatal(err)
		}
		c.Start(first)
		view = c.WaitLed(1)
	}
	followers := slices.DeleteFunc(view.Shards[0].Voters[1:], func(id string) bool { return id == view.Cluster.Leader })
	workload.WriteMany(t, first, "before", 1000, workload.Model{})

	c.CutLink(c.ByID(view.Cluster.Leader), c.ByID(followers[0]))
	beginSplit(t, first, 2)
	harness.WaitPlaced(t, c.Nodes, 2)
	workload.WriteMany(t, first, "after", 1000, workload.Model{})
	waitCount(c, workload.Segments[0], 2000)
}
