package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/node/internal/document"
	"headcount/node/internal/groups"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/raftgroup"
	"headcount/transport"
)

// These tests have ports of their own, below those of outgoing connections: they go on dialling nodes that have stopped.
const portFirst, ports = 7_700, 300

var portNext atomic.Int32

func listen(t *testing.T) net.Listener {
	t.Helper()
	for range ports {
		if ln, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", portFirst+(os.Getpid()+int(portNext.Add(1)))%ports)); err == nil {
			return ln
		}
	}
	t.Fatal("no port is free")
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// says reports whether an error has some words, or is nil if there are none.
func says(err error, words string) bool {
	return err == nil && words == "" || err != nil && words != "" && strings.Contains(err.Error(), words)
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("never: " + what)
		}
	}
}

var quiet = slog.New(slog.DiscardHandler)

// testNode is n1, without the data of shards.
type testNode struct {
	*Topology
	t      *testing.T
	others map[string]*otherNode
	load   cluster.Load
}

func (n *testNode) Report() peers.Report       { return peers.Report{} }
func (n *testNode) Commits() map[string]uint64 { return nil }
func (n *testNode) Heard(peers.Report)         {}
func (n *testNode) HasData() bool              { return n.Groups.HasData() }
func (n *testNode) Load() (cluster.Load, bool) { return n.load, true }
func (n *testNode) Room() cluster.Room         { return cluster.Room{Load: n.load} }

// newNode returns one with an empty data directory, whose cluster group is not open.
func newNode(t *testing.T) *testNode {
	t.Helper()
	dir, err := datadir.Open(t.TempDir(), "n1", "test")
	must(t, err)
	n, ln, fatal := &testNode{t: t, others: map[string]*otherNode{}}, listen(t), func(err error) { panic(err) }
	o := Options{
		Self: peers.Addresses{ID: "n1", Peer: ln.Addr().String()}, Fatal: fatal, Logger: quiet, Shards: n,
		CheckHistoryKept: func(cluster.Settings) error { return nil },
		Dir:              dir, Document: document.NewKeeper(dir), Life: new(life.Cycle), Clock: clock.New("n1", time.Second, peers.ReportFreshFor, quiet),
	}
	o.Peers = peers.New(peers.Options{
		Self: o.Self, Cluster: "test", Listener: ln, Fatal: fatal, Logger: quiet, Dir: dir, Document: o.Document, Life: o.Life, Clock: o.Clock, Local: n,
	})
	o.Groups, err = groups.Open(groups.Options{
		Raft: raftgroup.Config{
			HeartbeatTimeout: 20 * time.Millisecond, ElectionTimeout: time.Second, LeaderLeaseTimeout: 20 * time.Millisecond,
			SnapshotBytes: 1 << 20, TrailingBytes: 1 << 20, DiskStallMax: time.Minute, LogStore: raftgroup.LogInWAL,
		},
		Shards: func() []*raftgroup.Group { return nil }, Dir: dir, Document: o.Document, Peers: o.Peers, Fatal: fatal, Logger: quiet,
	})
	must(t, err)
	n.Topology = New(o)
	o.Life.Enter(life.Seeking, nil)
	o.Peers.Transport.Serve()
	t.Cleanup(func() { must(t, errors.Join(o.Groups.Close(), o.Peers.Transport.Close(), dir.Close())) })
	return n
}

// documentWith starts other nodes, and returns the document of a cluster of these and n1, without a placement.
func (n *testNode) documentWith(others ...string) *cluster.State {
	s := &cluster.State{Revision: 1, Version: peers.Version, Birth: &cluster.Birth{Incarnation: "first", Shards: 1}, Nodes: map[string]cluster.Node{
		"n1": {ID: "n1", Instance: n.Dir.Instance, Peer: n.Self.Peer, State: cluster.Member},
	}}
	for _, id := range others {
		o := startOther(n.t, peers.Hello{ID: id, Version: peers.Version})
		n.others[id], s.Nodes[id] = o, cluster.Node{ID: id, Instance: o.Instance, Peer: o.Peer, State: cluster.Member}
	}
	return s
}

// placeOn gives a document a placement of its one shard.
func placeOn(s *cluster.State, voters ...string) {
	s.Shards, s.Settings.Replicas = []cluster.Shard{{Voters: voters}}, len(voters)
}

// background runs a function until the test ends.
func (n *testNode) background(f func(context.Context)) {
	var done sync.WaitGroup
	done.Go(func() { f(n.t.Context()) })
	n.t.Cleanup(done.Wait)
}

func (n *testNode) open() {
	must(n.t, n.Groups.OpenCluster(false))
	n.background(func(ctx context.Context) { n.group().Run(ctx, func(ctx context.Context) { <-ctx.Done() }) })
}

// lead makes the node the only voter of a cluster group with a document.
func (n *testNode) lead(s *cluster.State) {
	n.t.Helper()
	o := raftgroup.Options{Config: n.Groups.Raft, Dir: n.Dir.Groups(), Name: groups.ClusterName, Node: "n1", Machine: cluster.MachineOf(s), Logger: quiet}
	must(n.t, raftgroup.Seed(o, 1, "n1"))
	n.open()
	eventually(n.t, "it leads", func() bool { leader, _ := n.group().Leader(); return leader == "n1" && n.group().IsLeader() })
}

// hear has another node report that it has a version.
func (n *testNode) hear(id string, version int) {
	n.t.Helper()
	report, err := json.Marshal(peers.Report{Node: id, Instance: n.others[id].Instance, Version: version})
	must(n.t, err)
	_, err = n.others[id].port.Call(n.t.Context(), n.Self.Peer, peers.KindReport, report)
	must(n.t, err)
}

// otherNode is the peer port of a node that says who it is. Unlike package peers, it can be of any version.
type otherNode struct {
	peers.Hello
	port *transport.Transport
}

func startOther(t *testing.T, h peers.Hello) *otherNode {
	ln := listen(t)
	h.Peer, h.Instance = ln.Addr().String(), datadir.NewInstance()
	instance, err := datadir.ParseInstance(h.Instance)
	must(t, err)
	port := transport.New(transport.Config{
		Cluster: "test", Node: h.ID, Instance: instance, Listener: ln, Logger: quiet,
		InstanceOf: func(string) transport.Instance { return transport.Instance{} }, AcceptUnaddressed: func() bool { return false },
	})
	port.Handle(peers.KindHello, func(context.Context, []byte) ([]byte, error) { return json.Marshal(h) })
	port.Serve()
	t.Cleanup(func() { _ = port.Close() }) // a test may have closed it
	return &otherNode{h, port}
}
