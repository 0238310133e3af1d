package node

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/node/internal/datadir"
	"headcount/node/internal/replica"
	"headcount/transport"
)

// A leader that was paused may have been replaced: it answers for the shard only while a
// majority of the voters, asked just then, knows of no later term.
func TestOnlyAMajorityConfirmsATerm(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	c.startAll()
	preferred := c.nodes["n1"].document.Applied().Holders(0)[0]
	leader := c.nodes[preferred].shards.Core().Shards[0].Replica.Load()
	eventually(t, "the preferred leader leads", func() bool { return leader.SettledTerm() != 0 }, func() any { return preferred })
	term := leader.SettledTerm()
	confirm := func(term uint64) error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return leader.ConfirmTerm(ctx, term, replica.Witness{})
	}
	wantRefused := func(err error, words string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%v, want an error that says %q", err, words)
		}
	}
	if err := leader.ConfirmTerm(t.Context(), term, replica.Witness{}); err != nil {
		t.Error(err)
	}
	wantRefused(confirm(term-1), "no majority of 3 voters agrees")

	var others []string
	for id := range c.nodes {
		if id != leader.Self {
			others = append(others, id)
		}
	}
	c.stop(others[0])
	if err := leader.ConfirmTerm(t.Context(), term, replica.Witness{}); err != nil {
		t.Errorf("with two of three: %v", err)
	}
	follower := c.nodes[others[1]]
	sendHeartbeat(t, follower, term+1)
	eventually(t, "the follower knows of the later term", func() bool { return follower.shards.Core().Shards[0].Replica.Load().Group.Term() > term }, func() any { return nil })
	wantRefused(confirm(term), "no majority")
	for _, asker := range []replica.Witness{{Node: others[1], Term: term + 1}, {Node: "no voter", Term: term}, {Node: leader.Self, Term: term}} {
		wantRefused(leader.ConfirmTerm(t.Context(), term, asker), "no majority")
	}
}

// sendHeartbeat tells a node's replica of shard 0 of a later term, as a new leader would.
func sendHeartbeat(t *testing.T, to *Node, term uint64) {
	t.Helper()
	ln, err := net.Listen("tcp", freePort(t))
	if err != nil {
		t.Fatal(err)
	}
	instanceOf := func(string) transport.Instance {
		instance, _ := datadir.ParseInstance(to.dir.Instance)
		return instance
	}
	port := transport.New(transport.Config{Cluster: "test", Node: "n9", Listener: ln, Logger: slog.New(slog.DiscardHandler), InstanceOf: instanceOf})
	defer port.Close()
	streams, err := port.Group(1)
	if err != nil {
		t.Fatal(err)
	}
	from := raft.NewNetworkTransport(streams, 1, time.Second, io.Discard)
	defer from.Close()
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n9"), Addr: []byte("n9")}, Term: term}
	self := to.options.Self
	if err := from.AppendEntries(raft.ServerID(self.ID), raft.ServerAddress(transport.To(self.ID, self.Peer)), heartbeat, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
}

// Whoever asks the nodes whether they are ready must not turn away from all of them because a
// leadership moves: writes wait for that.
func TestNodesStayReadyWhileALeadershipMoves(t *testing.T) {
	c, replicas := startShard(t)
	before := replicas[0].SettledTerm()
	moved := make(chan error)
	go func() { moved <- replicas[0].Group.TransferLeadership(t.Context(), "") }()
	settled := func() bool {
		return slices.ContainsFunc(replicas, func(r *replica.Replica) bool { return r.SettledTerm() > before })
	}
	for moving := true; moving || !settled(); {
		select {
		case err := <-moved:
			if err != nil {
				t.Fatal(err)
			}
			moving = false
		default:
		}
		for _, r := range replicas {
			if ready, why := c.nodes[r.Self].Ready(); !ready {
				t.Fatalf("node %s: %s", r.Self, why)
			}
		}
	}
}

// A node that has answered counts goes on: being asked whether it is ready takes nothing from it.
func TestANodeAloneAnswersCounts(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	c.startAll()
	mustWrite(t, c.nodes["n1"], put("ann", "s", nextWeek))
	c.count("n1", "s")
	c.stop("n2")
	c.stop("n3")
	eventually(t, "it is not ready", func() bool {
		ready, _ := c.nodes["n1"].Ready()
		return !ready
	}, func() any { return nil })
	if got, err := c.nodes["n1"].Count(Read{}, []byte("s")); got != 1 || err != nil {
		t.Errorf("it counts %d, %v", got, err)
	}
}

func TestLeaderAnswersWithWhatItsMachineHas(t *testing.T) {
	_, replicas := startShard(t)
	if index, err := replicas[0].ReadIndex(t.Context()); err != nil || index != replicas[0].Machine.Index() {
		t.Errorf("the leader answers %d (%v), want %d", index, err, replicas[0].Machine.Index())
	}
	if _, err := replicas[1].ReadIndex(t.Context()); err == nil {
		t.Error("a follower answers for the shard")
	}
}
