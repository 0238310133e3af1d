package peers

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/node/internal/document"
	"headcount/node/internal/life"
)

// These tests have ports of their own, below those of outgoing connections: they go on dialling nodes that have stopped.
const portFirst, ports = 7_100, 300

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

// testNode is a process with a data directory and a peer port, and without Raft groups.
type testNode struct {
	*Peers
	t      *testing.T
	groups map[string]GroupReport // that it reports
	fatal  atomic.Pointer[error]
}

func (n *testNode) Report() Report             { return Report{Groups: n.groups} }
func (n *testNode) Commits() map[string]uint64 { return nil }
func (n *testNode) Heard(Report)               {}
func (n *testNode) HasData() bool              { return n.Dir.IsUsed() }

// start begins a process that does not answer yet.
func start(t *testing.T, id, data string) *testNode {
	t.Helper()
	dir, err := datadir.Open(data, id, "test")
	must(t, err)
	n, ln, logger := &testNode{t: t}, listen(t), slog.New(slog.DiscardHandler)
	n.Peers = New(Options{
		Self: Addresses{ID: id, Peer: ln.Addr().String()}, Cluster: "test", Listener: ln, Logger: logger,
		Fatal: func(err error) { n.fatal.Store(&err) },
		Dir:   dir, Document: document.NewKeeper(dir), Life: new(life.Cycle), Clock: clock.New(id, time.Second, ReportFreshFor, logger), Local: n,
	})
	t.Cleanup(n.stop)
	return n
}

// serve has the process take part.
func (n *testNode) serve() *testNode {
	n.Life.Enter(life.Member, nil)
	n.Transport.Serve()
	return n
}

// stop may be called twice.
func (n *testNode) stop() { _, _ = n.Transport.Close(), n.Dir.Close() }

// ended returns why the process would have ended.
func (n *testNode) ended() error {
	if err := n.fatal.Load(); err != nil {
		return *err
	}
	return nil
}

// copyData returns a copy of the data directory.
func (n *testNode) copyData() string {
	path := filepath.Join(n.t.TempDir(), "copy")
	must(n.t, os.CopyFS(path, os.DirFS(n.Dir.Path)))
	return path
}

// apply has the node's log yield a document.
func (n *testNode) apply(s cluster.State) {
	must(n.t, n.Document.Restore(io.NopCloser(bytes.NewReader(mustJSON(s)))))
}

// ask exchanges reports with another node once.
func (n *testNode) ask(id string) { n.exchange(n.t.Context(), id, n.own()) }

// documentOf returns that of a cluster of some nodes. They are not to be dialled.
func documentOf(ids ...string) cluster.State {
	s := cluster.State{Revision: 1, Birth: &cluster.Birth{Incarnation: "first", Shards: 1}, Nodes: map[string]cluster.Node{}}
	for _, id := range ids {
		s.Nodes[id] = cluster.Node{ID: id, Instance: "of " + id}
	}
	return s
}

// startAlone returns n1 of a cluster of three, which knows the others only by what it is told.
func startAlone(t *testing.T) *testNode {
	n := start(t, "n1", t.TempDir())
	n.apply(documentOf("n1", "n2", "n3"))
	return n
}

// startPair returns the running nodes of a cluster of two, which have not met.
func startPair(t *testing.T) (n1, n2 *testNode) {
	n1, n2 = start(t, "n1", t.TempDir()), start(t, "n2", t.TempDir())
	s := documentOf()
	for _, n := range []*testNode{n1, n2} {
		s.Nodes[n.Self.ID] = cluster.Node{ID: n.Self.ID, Instance: n.Dir.Instance, Peer: n.Self.Peer}
	}
	must(t, n1.Dir.Store(&s))
	must(t, n2.Dir.Store(&s))
	return n1.serve(), n2.serve()
}
