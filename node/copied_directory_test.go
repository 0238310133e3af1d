package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headcount/internal/testenv"
)

// copyNode copies a stopped node's data directory. It returns the copy, and addresses for it.
func (c *testCluster) copyNode(id string) (data string, at Addresses) {
	c.t.Helper()
	data = filepath.Join(c.dir, "copy of "+id)
	if err := os.CopyFS(data, os.DirFS(filepath.Join(c.dir, id))); err != nil {
		c.t.Fatal(err)
	}
	return data, c.newAddresses(id)
}

// wantOther starts a node whose data another process has, and wants it to be refused.
func (c *testCluster) wantOther(a Addresses, data, at string) {
	c.t.Helper()
	n, gossip, err := c.open(a, "", data, func(err error) { panic(err) })
	if err == nil {
		n.Close()
		c.t.Errorf("node %s runs twice", a.ID)
	} else if !strings.Contains(err.Error(), "another process runs as node "+a.ID+" at "+at) {
		c.t.Error(err)
	}
	if err := gossip.Close(); err != nil {
		c.t.Error(err)
	}
}

func TestSecondProcessWithTheSameDataIsRefused(t *testing.T) {
	testenv.Timed(t) // the first process must answer within half a second
	c := newTestCluster(t, 3, 1)
	c.startAll()
	original := c.addresses[2]
	c.stop("n3")
	data, other := c.copyNode("n3")

	c.start(original, "")
	c.wantOther(other, data, original.Peer)
	c.awaitReady()
	c.stop("n3")

	// Alone, the copy is a node that has moved. Then the original is the second one.
	n, gossip, err := c.open(other, "", data, func(err error) { panic(err) })
	if err != nil {
		t.Fatal(err)
	}
	c.nodes["n3"], c.gossips["n3"] = n, gossip
	c.wantOther(original, filepath.Join(c.dir, "n3"), other.Peer)
	c.awaitReady()
}

// Two that start while nobody else is there learn of each other from the first node that comes.
func TestSecondProcessEndsWhenOthersReachBoth(t *testing.T) {
	testenv.Timed(t) // the original must answer within half a second, or the copy is taken for a node that has moved
	c := newTestCluster(t, 3, 1)
	c.startAll()
	for _, a := range c.addresses {
		c.stop(a.ID)
	}
	data, other := c.copyNode("n3")
	ended := make(chan error, 100) // it is told again with each report
	n, gossip, err := c.open(other, "", data, func(err error) { ended <- err })
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []int{2, 0, 1} {
		c.start(c.addresses[id], "")
	}
	if err := <-ended; !strings.Contains(err.Error(), "at "+c.addresses[2].Peer) {
		t.Error(err)
	}
	for _, g := range n.groups.All() {
		if leader, _ := g.Leader(); leader != "" {
			t.Errorf("the copy takes part in %s, led by %s", g.Name(), leader)
		}
	}
	if err := errors.Join(n.Close(), gossip.Close()); err != nil {
		t.Error(err)
	}
	c.awaitReady()
}
