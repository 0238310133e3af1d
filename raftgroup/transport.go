package raftgroup

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/logstore"
	"headcount/raftgroup/internal/snapstore"
	"headcount/transport"
)

const (
	// rpcTimeout bounds how long a node waits for a peer's reply to what Raft sends.
	rpcTimeout = 10 * time.Second

	// silenceMax bounds how long a peer's kernel may acknowledge nothing. A peer that is only busy
	// acknowledges at once.
	silenceMax = time.Second

	// pooledStreams is how many idle streams are kept to each peer.
	pooledStreams = 3

	// replicateTimeout bounds how long one AppendEntries is tried. A removed node
	// keeps a goroutine for that long.
	replicateTimeout = time.Minute
	replicateRetry   = 100 * time.Millisecond
)

// raftTransport carries what the replicas of a group send each other. It is Raft's own, but
// for what follows.
//
// Followers are told of no entry that it is committed before it is durable here, see
// [writeBehindLog], nor before it is known that they have the same entry. Raft's library reads how
// far the log goes before it reads what is committed (raft v1.8.0, replicate), so it may send the
// latter without the former; and a follower takes it for all that its log has, also for what an
// earlier leader left there and nobody else has: it would apply that. Every AppendEntries passes
// through here, since there is no pipeline, which would be another way.
//
// An AppendEntries that fails is tried again, ten times a second, before Raft hears of it.
// A leader waits after each failure, twice as long each time, up to ten seconds, and nothing
// wakes it when the follower is back (raft v1.8.0, replicateTo). Raft's followers take the same
// request twice like once. Heartbeats fail at once: by them Raft knows whom it has lost.
//
// Heartbeats are answered here: see heartbeat.go. An idle group sends nothing else: see [quiescence].
type raftTransport struct {
	*raft.NetworkTransport
	raft      atomic.Pointer[raft.Raft] // nil until it runs
	store     *logstore.Store
	snapshots *snapstore.Store
	host      *Host // may be nil
	fence     Fence
	stopped   context.Context // ends before Raft is shut down

	node             raft.ServerID // this one
	name             string        // of the group
	number           uint32
	heartbeatTimeout time.Duration

	quiet         quiescence
	requests      chan raft.RPC             // to Raft's main loop
	turn          lock                      // held while a request is fitted to the replica's state and put into requests
	heartbeats    chan raft.RPC             // on their way there; capacity 1: one says as much as many
	lastHeartbeat atomic.Pointer[time.Time] // Raft may learn of it later, when the disk lets it
	installing    atomic.Uint64             // see [Group.Installing]
	snapshotting  lock                      // held while a snapshot is taken or installed; before turn
	transfer      atomic.Pointer[transfer]  // of the leadership; nil: none
}

// newTransport returns a transport that works until stopped ends, and from when
// [raftTransport.forward] is called.
func newTransport(stopped context.Context, streams *transport.StreamLayer, address func(node string) (string, error), store *logstore.Store, logger hclog.Logger) *raftTransport {
	t := &raftTransport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Logger:                logger,
			Stream:                streamLayer{streams, stopped},
			MaxPool:               pooledStreams,
			Timeout:               rpcTimeout,
			ServerAddressProvider: peerAddress(address),
			MaxRPCsInFlight:       1, // no pipeline
		}),
		store: store, stopped: stopped,
		requests: make(chan raft.RPC), heartbeats: make(chan raft.RPC, 1),
		turn: newLock(), snapshotting: newLock(),
	}
	t.noteHeartbeat()
	return t
}

// AppendEntries implements [raft.Transport].
func (t *raftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(args) {
		return t.sendHeartbeat(id, target, args, resp)
	}
	if err := t.awaitRemoval(id, args); err != nil {
		return err
	}
	args.LeaderCommitIndex = t.store.Durable(min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries))))
	if t.quiet.hold(t.stopped, id, args, pulseEvery(t.heartbeatTimeout)) {
		*resp = raft.AppendEntriesResponse{Term: args.Term, LastLog: args.PrevLogEntry, Success: true}
		return nil
	}
	if err := t.sendUntilAnswered(id, target, args, resp); err != nil || !resp.Success {
		return err
	}
	if len(args.Entries) == 0 && t.host.shares() {
		t.quiet.confirmed(id, args)
	}
	t.transfer.Load().confirmed(id, args)
	return nil
}

// leads reports whether this node still leads in a term in which it did.
func (t *raftTransport) leads(term uint64) bool {
	r := t.raft.Load()
	return r == nil || r.State() == raft.Leader && r.CurrentTerm() == term
}

// sendUntilAnswered repeats a request while this node leads, for replicateTimeout at most.
func (t *raftTransport) sendUntilAnswered(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	deadline := time.Now().Add(replicateTimeout)
	for {
		err := t.send(id, target, args, resp)
		if err == nil || t.stopped.Err() != nil || !t.leads(args.Term) || time.Now().After(deadline) {
			return err
		}
		pause(t.stopped, replicateRetry)
		*resp = raft.AppendEntriesResponse{} // what came of it before it failed
	}
}

// isHeartbeat tells heartbeats from replication as Raft's own receiver does.
func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

// EncodePeer implements [raft.Transport]: by it followers tell a leader from a candidate.
func (t *raftTransport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// peerAddress finds nodes by their IDs, which are all that Raft's configuration says of them:
// addresses change, all at once even, and another node may be there then. If that one answered
// for both, it would vote twice.
type peerAddress func(node string) (string, error)

// ServerAddr implements [raft.ServerAddressProvider]. It does not fail, or Raft would try the
// address in its configuration.
func (a peerAddress) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	address, err := a(string(id))
	if err != nil {
		address = "unknown" // dialling it fails
	}
	return raft.ServerAddress(transport.To(string(id), address)), nil
}
