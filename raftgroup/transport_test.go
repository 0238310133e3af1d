package raftgroup

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/logstore"
)

// newStandaloneTransport returns a transport without a Raft. It finds all others at peer.
func newStandaloneTransport(t *testing.T, node string, store *logstore.Store, peer net.Addr) *raftTransport {
	t.Helper()
	return newStandaloneTransportAt(t, t.Context(), listen(t), node, store, peer)
}

func newStandaloneTransportAt(t *testing.T, stopped context.Context, ln net.Listener, node string, store *logstore.Store, peer net.Addr) *raftTransport {
	t.Helper()
	port := newTestTransport(node, ln)
	streams, err := port.Group(1)
	if err != nil {
		t.Fatal(err)
	}
	port.Serve()
	transport := newTransport(stopped, streams, func(string) (string, error) { return peer.String(), nil }, store, hclog.NewNullLogger())
	t.Cleanup(func() { _ = transport.Close(); _ = port.Close() })
	return transport
}

func openTestStore(t *testing.T, journal *logstore.Journal) *logstore.Store {
	t.Helper()
	s, err := logstore.Open(logstore.Options{Dir: t.TempDir(), Kind: logstore.WAL, Journal: journal, Logger: hclog.NewNullLogger(), Fatal: func(err error) { panic(err) }})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

func replicate(leader *raftTransport) error {
	entries := []*raft.Log{{Index: 1, Term: 3, Data: []byte("x")}}
	return leader.AppendEntries("n2", "", &raft.AppendEntriesRequest{Term: 3, Entries: entries}, new(raft.AppendEntriesResponse))
}

func TestReplicationWaitsForFollowerThatIsDown(t *testing.T) {
	stopped, stop := context.WithCancel(t.Context())
	defer stop()
	away := listen(t)
	_ = away.Close()
	store := openTestStore(t, nil)
	leader := newStandaloneTransportAt(t, stopped, listen(t), "n1", store, away.Addr())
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
	follower := newStandaloneTransportAt(t, t.Context(), back, "n2", store, nil)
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
	g := startSeeded(t, "n1")
	leader := g.all[0]
	outdated := &raft.AppendEntriesRequest{Term: leader.Term() - 1, PrevLogEntry: 1}
	if within(t, replicateTimeout/4, "giving up", func() error {
		return leader.Group.transport.sendUntilAnswered("n2", "n2", outdated, new(raft.AppendEntriesResponse))
	}) == nil {
		t.Error("replicated to nobody")
	}
}

// A follower may be paused: its port takes requests, and nothing answers them.
func TestStopDoesNotWaitForASilentFollower(t *testing.T) {
	stopped, stop := context.WithCancel(t.Context())
	store := openTestStore(t, nil)
	ln := listen(t)
	follower := newStandaloneTransportAt(t, t.Context(), ln, "n2", store, nil)
	leader := newStandaloneTransportAt(t, stopped, listen(t), "n1", store, ln.Addr())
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
	stopped, stop := context.WithCancel(t.Context())
	store := openTestStore(t, nil)
	ln := listen(t)
	candidate := newStandaloneTransportAt(t, stopped, listen(t), "n1", store, ln.Addr())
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
	release := make(chan struct{})
	journal, err := logstore.OpenJournal(t.TempDir(), func(int) bool { <-release; return false }) // it is asked before the sync
	must(t, err)
	store := openTestStore(t, journal)
	store.StoreBehind([]*raft.Log{{Index: 5}})
	ln := listen(t)
	follower := newStandaloneTransportAt(t, t.Context(), ln, "n2", store, nil)
	leader := newStandaloneTransport(t, "n1", store, ln.Addr())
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

// What followers are told passes through AppendEntries, which a pipeline would go around.
func TestRaftUsesNoPipeline(t *testing.T) {
	var log syncBuffer
	g := startReplicasLogging(t, 3, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	for range 10 {
		g.all[0].mustApply(t, "x")
	}
	g.awaitSame(0)
	if text := log.String(); !strings.Contains(text, "entering leader state") || strings.Contains(text, "pipelin") {
		t.Errorf("Raft's log tells of a pipeline, or of no leader:\n%s", text)
	}
	if _, err := g.all[0].Group.transport.AppendEntriesPipeline("n2", ""); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("a pipeline: %v", err)
	}
}

type syncBuffer struct {
	mu sync.Mutex
	bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.String()
}
