package groups

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/node/internal/document"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/raftgroup"
)

// These tests have ports of their own, below those of outgoing connections: they go on dialling nodes that have stopped.
const portFirst, ports = 7_400, 300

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

// testNode is a node with its Raft groups and nothing above them.
type testNode struct {
	*Groups
	t    *testing.T
	stop func()
	ctx  context.Context
	done sync.WaitGroup
}

func (n *testNode) Report() peers.Report       { return peers.Report{} }
func (n *testNode) Commits() map[string]uint64 { return nil }
func (n *testNode) Heard(peers.Report)         {}

// newNode returns one with an empty data directory, and no group open.
func newNode(t *testing.T, id string) *testNode {
	t.Helper()
	dir, err := datadir.Open(t.TempDir(), id, "test")
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	n, ln, keeper := &testNode{t: t, ctx: ctx}, listen(t), document.NewKeeper(dir)
	logger, fatal := slog.New(slog.DiscardHandler), func(err error) { panic(err) }
	p := peers.New(peers.Options{
		Self: peers.Addresses{ID: id, Peer: ln.Addr().String()}, Cluster: "test", Listener: ln, Fatal: fatal, Logger: logger,
		Dir: dir, Document: keeper, Life: new(life.Cycle), Clock: clock.New(id, time.Second, peers.ReportFreshFor, logger), Local: n,
	})
	n.Groups, err = Open(Options{
		Raft: raftgroup.Config{
			HeartbeatTimeout: 300 * time.Millisecond, ElectionTimeout: 300 * time.Millisecond, LeaderLeaseTimeout: 300 * time.Millisecond,
			SnapshotBytes: 1 << 20, TrailingBytes: 1 << 20, DiskStallMax: time.Minute, LogStore: raftgroup.LogInWAL,
		},
		Shards: func() []*raftgroup.Group { return nil }, Dir: dir, Document: keeper, Peers: p, Fatal: fatal, Logger: logger,
	})
	must(t, err)
	n.stop = sync.OnceFunc(func() {
		cancel()
		n.done.Wait()
		must(t, errors.Join(n.Close(), p.Transport.Close(), dir.Close()))
	})
	t.Cleanup(n.stop)
	return n
}

// newCluster returns nodes that have a cluster group on disk, in which all vote. It is not open.
func newCluster(t *testing.T, size int) (nodes []*testNode) {
	t.Helper()
	s := &cluster.State{Revision: 1, Birth: &cluster.Birth{Incarnation: "first", Shards: 2}, Nodes: map[string]cluster.Node{}}
	for i := range size {
		n := newNode(t, fmt.Sprint("n", i+1))
		nodes, s.Nodes[n.Dir.ID] = append(nodes, n), cluster.Node{ID: n.Dir.ID, Instance: n.Dir.Instance, Peer: n.Peers.Self.Peer}
	}
	for _, n := range nodes {
		o := n.seedOptions(0, cluster.MachineOf(s))
		o.Name = ClusterName
		must(t, errors.Join(n.Dir.Store(s), raftgroup.Seed(o, 1, s.NodeIDs()...)))
	}
	return nodes
}

// run opens the cluster group and takes part in it.
func (n *testNode) run(healed bool) {
	n.t.Helper()
	must(n.t, n.OpenCluster(healed))
	n.Peers.Life.Enter(life.Member, nil)
	n.Peers.Transport.Serve()
	n.done.Go(func() { n.Cluster().Run(n.ctx, func(ctx context.Context) { <-ctx.Done() }) })
}

// leaderOf waits until one of some nodes leads the cluster group.
func leaderOf(t *testing.T, nodes ...*testNode) *testNode {
	t.Helper()
	i := -1
	eventually(t, "a leader", func() bool {
		i = slices.IndexFunc(nodes, func(n *testNode) bool { return n.Cluster().IsLeader() })
		return i >= 0
	})
	return nodes[i]
}

// onDisk lists the directories of groups, and of what is set aside.
func (n *testNode) onDisk() (names []string) {
	snapshots, err := filepath.Glob(filepath.Join(n.Dir.Groups(), "*", "snapshots"))
	must(n.t, err)
	for _, path := range snapshots {
		names = append(names, filepath.Base(filepath.Dir(path)))
	}
	return names
}
