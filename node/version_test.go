package node

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"

	"headcount/internal/testenv/scrape"
	"headcount/node/internal/datadir"
	"headcount/node/internal/peers"
	"headcount/transport"
)

// A node that is away may come back as an older program.
func TestClusterHasTheVersionOfItsOldestNode(t *testing.T) {
	c := newTestCluster(t, 2, 1)
	c.adjust = func(o *Options) { o.keepsWayBack = true }
	c.startAll()
	c.awaitReady()
	n := c.nodes["n1"]
	lowest := func() any { return n.peers.LowestVersion() }
	eventually(t, "the version of all nodes", func() bool { return n.peers.LowestVersion() == peers.Version }, lowest)

	for _, s := range n.Status().Nodes {
		if s.Release != "v1.2-"+s.ID {
			t.Errorf("node %s has release %q", s.ID, s.Release)
		}
	}
	if metrics := scrape.Samples(t, n.Collect); !strings.Contains(metrics, `headcount_build_info{goversion="`+runtime.Version()+`",version="v1.2-n1"} 1`) {
		t.Errorf("the metrics do not name the release:\n%s", metrics)
	}

	if err := n.SetDrained("n2", true); !errors.As(err, new(*NotApplied)) || !strings.Contains(err.Error(), "upgraded") {
		t.Errorf("a drain while an older program may come back: %v", err)
	}

	c.stop("n2")
	eventually(t, "version 1 while a node is away", func() bool { return n.peers.LowestVersion() == 1 }, lowest)
	for _, s := range n.Status().Nodes {
		if want := map[string]int{"n1": peers.Version, "n2": 0}[s.ID]; s.Version != want {
			t.Errorf("node %s has version %d, want %d", s.ID, s.Version, want)
		}
	}

	c.adjust = func(*Options) {}
	c.start(c.addresses[1], "")
	eventually(t, "no older program can come back", func() bool { return n.document.Stored().StoresLeaves }, lowest)
	c.stop("n2")
	eventually(t, "n2 is missed", func() bool { return !n.peers.Alive("n2") }, lowest)
	if got := n.peers.LowestVersion(); got != peers.Version {
		t.Errorf("version %d", got)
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
		return json.Marshal(peers.Hello{ID: a.ID, Instance: datadir.NewInstance(), HTTP: a.HTTP, Peer: a.Peer, Gossip: a.Gossip, Version: peers.VersionFindings - 1})
	})
	older.Serve()
	if err := c.admit("n1", a.ID, a.Peer); !errors.As(err, new(*Refused)) || !strings.Contains(err.Error(), "upgrade it first") {
		t.Errorf("joining: %v", err)
	}
}
