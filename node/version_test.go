package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/internal/testenv/scrape"
	"headcount/node/internal/datadir"
	"headcount/node/internal/peers"
	"headcount/transport"
)

func TestStatusHasTheReleasesAndVersions(t *testing.T) {
	c := newTestCluster(t, 2, 1)
	c.startAll()
	n := c.nodes["n1"]
	eventually(t, "n2 is heard", func() bool { return n.peers.Alive("n2") }, func() any { return n.Status() })
	for _, s := range n.Status().Nodes {
		if s.Release != "v1.2-"+s.ID || s.Version != peers.Version {
			t.Errorf("node %s has release %q and version %d", s.ID, s.Release, s.Version)
		}
	}
	if metrics := scrape.Samples(t, n.Collect); !strings.Contains(metrics, `version="v1.2-n1"`) {
		t.Errorf("the metrics do not name the release:\n%s", metrics)
	}

	c.stop("n2")
	eventually(t, "n2 is missed", func() bool { return !n.peers.Alive("n2") }, func() any { return n.Status() })
	if s := n.Status(); s.Cluster.Version != peers.Version || s.Nodes[1].Version != 0 {
		t.Errorf("without n2, the cluster has version %d, and n2 version %d", s.Cluster.Version, s.Nodes[1].Version)
	}
}

func TestTheSuccessorOfAClusterWithoutAPlacementKeepsItsReplicas(t *testing.T) {
	for nodes, want := range map[int]int{1: 3, 3: 3, 5: 5} {
		old := cluster.State{Birth: &cluster.Birth{Shards: 2}, Nodes: map[string]cluster.Node{}}
		for i := range nodes {
			old.Nodes[fmt.Sprint("n", i)] = cluster.Node{State: cluster.Member}
		}
		if got := successor(Options{Replicas: 3}, old, "new", "instance").Settings.Replicas; got != want {
			t.Errorf("%d nodes give %d replicas, want %d", nodes, got, want)
		}
	}
}

// It would end at the first entry that it gets, and leave a cluster of two without a majority.
func TestAProgramThatCannotReadTheDocumentDoesNotJoin(t *testing.T) {
	c := newTestCluster(t, 1, 1)
	c.replicas = 1
	c.startAll()
	c.awaitReady()
	a := c.newAddresses("n2")
	listener, err := net.Listen("tcp", a.Peer)
	if err != nil {
		t.Fatal(err)
	}
	older := transport.New(transport.Config{Cluster: "test", Node: a.ID, Listener: listener, Logger: slog.New(slog.DiscardHandler)})
	defer older.Close()
	older.Handle(peers.KindHello, func(context.Context, []byte) ([]byte, error) {
		return json.Marshal(peers.Hello{ID: a.ID, Instance: datadir.NewInstance(), HTTP: a.HTTP, Peer: a.Peer, Gossip: a.Gossip, Version: peers.VersionMin - 1})
	})
	older.Serve()
	if err := c.admit("n1", a.ID, a.Peer); !errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), "upgrade it first") {
		t.Errorf("joining: %v", err)
	}
}
