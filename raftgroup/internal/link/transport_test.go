package link

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/logstore"
	"headcount/raftgroup/internal/rafttest"
)

func replicate(leader *Transport) error {
	entries := []*raft.Log{{Index: 1, Term: 3, Data: []byte("x")}}
	return leader.AppendEntries("n2", "", &raft.AppendEntriesRequest{Term: 3, Entries: entries}, new(raft.AppendEntriesResponse))
}

func TestReplicationWaitsForFollowerThatIsDown(t *testing.T) {
	t.Parallel()
	stopped, stop := context.WithCancel(t.Context())
	defer stop()
	away := rafttest.Listen(t)
	_ = away.Close()
	leader := standalone(t, stopped, rafttest.Listen(t), "n1", away.Addr())
	if err := leader.AppendEntries("n2", "", &raft.AppendEntriesRequest{Term: 3}, new(raft.AppendEntriesResponse)); err == nil {
		t.Error("a heartbeat reached nobody, and did not fail")
	}

	replicated := make(chan error, 1)
	go func() { replicated <- replicate(leader) }()
	select {
	case err := <-replicated:
		t.Fatalf("given up while the follower is down: %v", err)
	case <-time.After(3 * replicateRetry):
	}
	back, err := net.Listen("tcp", away.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	follower := standalone(t, t.Context(), back, "n2", nil)
	rpc := <-follower.NetworkTransport.Consumer()
	if got := rpc.Command.(*raft.AppendEntriesRequest); len(got.Entries) != 1 || string(got.Entries[0].Data) != "x" {
		t.Errorf("the follower got %+v", got)
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
	if err := <-replicated; err != nil {
		t.Errorf("the follower is back: %v", err)
	}
}

func TestADeposedLeaderStopsRepeatingItsRequests(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, "n1")
	leader := g.all[0]
	outdated := &raft.AppendEntriesRequest{Term: leader.CurrentTerm() - 1, PrevLogEntry: 1}
	if rafttest.Within(t, replicateTimeout/4, "giving up", func() error {
		return leader.transport.sendUntilAnswered("n2", "n2", outdated, new(raft.AppendEntriesResponse))
	}) == nil {
		t.Error("replicated to nobody")
	}
}

// A follower may be paused: its port takes requests, and nothing answers them.
func TestStopDoesNotWaitForASilentFollower(t *testing.T) {
	testenv.Timed(t)
	stopped, stop := context.WithCancel(t.Context())
	ln := rafttest.Listen(t)
	follower := standalone(t, t.Context(), ln, "n2", nil)
	leader := standalone(t, stopped, rafttest.Listen(t), "n1", ln.Addr())
	replicated := make(chan error, 1)
	go func() { replicated <- replicate(leader) }()
	<-follower.NetworkTransport.Consumer() // never answered
	stop()
	select {
	case err := <-replicated:
		if err == nil {
			t.Error("replicated to nobody")
		}
	case <-time.After(rpcTimeout / 2):
		t.Fatal("a stopped leader waits for the follower's answer")
	}
}

// A host may be gone without a word: connecting to it takes as long as it may.
func TestStopDoesNotWaitForAConnection(t *testing.T) {
	testenv.Timed(t)
	stopped, stop := context.WithCancel(t.Context())
	ln := rafttest.Listen(t)
	candidate := standalone(t, stopped, rafttest.Listen(t), "n1", ln.Addr())
	asked := make(chan error, 1)
	go func() {
		asked <- candidate.RequestVote("n2", "", new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
	}()
	conn, err := ln.Accept() // never answered
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stop()
	select {
	case err := <-asked:
		if err == nil {
			t.Error("nobody gave a vote")
		}
	case <-time.After(silenceMax / 2):
		t.Fatal("a stopped candidate waits for a connection")
	}
}

func TestFollowersHearOnlyOfWhatIsDurableAndTheyHave(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	o := logOptions(t.TempDir())
	var err error
	o.Journal, err = logstore.OpenJournal(o.Dir, func(int) bool { <-release; return false }) // it is asked before the sync
	must(t, err)
	store, err := logstore.Open(o)
	must(t, err)
	defer store.Close()
	store.StoreBehind([]*raft.Log{{Index: 5}})
	ln := rafttest.Listen(t)
	follower := standalone(t, t.Context(), ln, "n2", nil)
	leader := standalone(t, t.Context(), rafttest.Listen(t), "n1", ln.Addr())
	leader.options.Log = store
	heard := make(chan uint64, 1)
	go func() {
		for {
			select {
			case rpc := <-follower.NetworkTransport.Consumer():
				heard <- rpc.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	for i, c := range []struct {
		previous uint64
		entries  []*raft.Log
		want     uint64
	}{
		{9, nil, 4}, // what follows is after the release
		{9, nil, 9},
		{7, nil, 7},
		{7, []*raft.Log{{Index: 8}}, 8},
		{10, nil, 9},
	} {
		if i == 1 {
			close(release)
			store.Wait(5)
		}
		request := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: c.previous, PrevLogTerm: 3, Entries: c.entries, LeaderCommitIndex: 9}
		if err := leader.AppendEntries("n2", "", request, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
		if index := <-heard; index != c.want {
			t.Errorf("%d: a follower heard that entries up to %d are committed, want %d", i, index, c.want)
		}
	}
}
