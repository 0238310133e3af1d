package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"headcount/internal/finding"
)

// wiredCluster has each node on a host of its own, so that single links can be cut.
type wiredCluster struct {
	*cluster
	network *network
}

// startWired starts five nodes. It returns nil if the test has run in another process: see [inNamespaces].
func startWired(t *testing.T, shards int) *wiredCluster {
	t.Helper()
	inside, err := inNamespaces(t)
	if err != nil {
		unavailable(t, err)
	}
	if !inside {
		return nil
	}
	network, err := newNetwork(t)
	if err != nil {
		t.Fatal(err)
	}
	c := &wiredCluster{newCluster(t, 0, settings{shards: shards}), network}
	for range 5 {
		c.addNode()
	}
	c.startAll()
	c.waitLed(shards)
	return c
}

func (c *wiredCluster) addNode() *node {
	c.t.Helper()
	host, err := c.network.addHost()
	if err != nil {
		c.t.Fatal(err)
	}
	n := c.addNodeAt(host.address, 8000)
	n.host = host
	return n
}

// waitLed waits until the shards are placed and have their preferred leaders.
func (c *cluster) waitLed(shards int) (view clusterView) {
	c.t.Helper()
	waitPlaced(c.t, c.nodes, shards)
	eventually(c.t, time.Minute, "the preferred leaders leading", func() (err error) {
		view, err = getCluster(c.t.Context(), c.nodes[0].base)
		if view.Cluster.Leader == "" || slices.ContainsFunc(view.Shards, func(s shardView) bool { return s.Leader != s.Voters[0] }) {
			return errors.Join(err, fmt.Errorf("%+v", view))
		}
		return err
	})
	return view
}

func (c *wiredCluster) cutLink(a, b *node) {
	c.t.Logf("cutting the link between %s and %s", a.id, b.id)
	c.network.set(a.host, b.host, cut)
	c.network.set(b.host, a.host, cut)
}

// waitDetour waits until both nodes are ready and warn of the link between them.
func (c *wiredCluster) waitDetour(a, b *node) {
	c.t.Helper()
	for from, to := range map[*node]*node{a: b, b: a} {
		eventually(c.t, 15*time.Second, from.id+" warning of its detour", func() error {
			return wantReply(http.MethodGet, from.base+"/readyz", "", http.StatusOK, "reaches node "+to.id+" only through")
		})
		c.awaitFinding(finding.LinkDown, from.id)
	}
}

// repair heals the network and waits until no node takes a detour.
func (c *wiredCluster) repair() {
	c.t.Helper()
	c.network.heal()
	for _, n := range c.nodes {
		eventually(c.t, 30*time.Second, n.id+" returning to direct links", func() error {
			return wantReply(http.MethodGet, n.base+"/metrics", "", http.StatusOK, "\nheadcount_peer_detours 0\n")
		})
	}
	c.awaitNoFinding(finding.LinkDown)
}

// waitCount waits until every node has a fresh and right count.
func (c *wiredCluster) waitCount(segment string, users int) {
	c.t.Helper()
	for _, n := range c.nodes {
		eventually(c.t, 15*time.Second, n.id+" counting "+segment, func() error {
			return wantReply(http.MethodGet, n.base+"/segments/"+segment+"/count?max_age=2s", "", http.StatusOK, fmt.Sprintf(`"usersCount":%d}`, users))
		})
	}
}

// The cluster group's leader drives replacements and joins. It cannot reach the leader of a shard
// that it does not hold, and later a new node.
func TestCutLinkStopsNoReplacementOrJoin(t *testing.T) {
	parallelLight(t)
	c := startWired(t, 4)
	if c == nil {
		return
	}
	for segment, users := range map[string]int{"list": 1000, "new": 700, "other": 300} {
		importList(t, c.nodes[0].base, segment, "u", users).want(t, 0, "")
	}
	view := c.waitLed(4)
	leader := c.byID(view.Cluster.Leader)
	elsewhere := slices.IndexFunc(view.Shards, func(s shardView) bool { return !slices.Contains(s.Voters, leader.id) })
	far := c.byID(view.Shards[elsewhere].Leader)
	third := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n != leader && n != far })]

	c.cutLink(leader, far)
	writeMany(t, leader, "during", 100, model{})
	if err := wantReply(http.MethodPost, third.base+"/segments/list/replace", `{"with":"new"}`, http.StatusOK, "replaced"); err != nil {
		t.Fatal(err)
	}
	c.waitCount("list", 700)
	c.waitCount("other", 300)
	c.waitDetour(leader, far)
	c.repair()

	joiner := c.addNode()
	c.cutLink(leader, joiner)
	c.start(joiner, "--join", third.peer)
	c.waitReady(joiner)
	c.waitCount("list", 700)
}

// A shard splits while one of its followers cannot reach the cluster group's leader.
func TestCutLinkStopsNoSplit(t *testing.T) {
	parallelLight(t)
	c := startWired(t, 1)
	if c == nil {
		return
	}
	view := c.waitLed(1)
	first := c.byID(view.Shards[0].Leader)
	for view.Cluster.Leader == first.id { // the follower is to hear its shard's leader directly
		if err := first.stop(); err != nil {
			t.Fatal(err)
		}
		c.start(first)
		view = c.waitLed(1)
	}
	followers := slices.DeleteFunc(view.Shards[0].Voters[1:], func(id string) bool { return id == view.Cluster.Leader })
	writeMany(t, first, "before", 1000, model{})

	c.cutLink(c.byID(view.Cluster.Leader), c.byID(followers[0]))
	beginSplit(t, first, 2)
	waitPlaced(t, c.nodes, 2)
	writeMany(t, first, "after", 1000, model{})
	c.waitCount(segments[0], 2000)
}
