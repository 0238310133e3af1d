package link

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// SetHeartbeatHandler implements [raft.Transport]. It ignores Raft's handler: heartbeats are answered
// here at once, and then passed to Raft's main loop.
//
// They cannot wait for the main loop, which may be waiting for the disk, and their sender asks only
// whether this node has a newer term. Raft's own handler also answers at once, but if the heartbeat has a
// newer term, it changes the node's term on the spot. A leader that was paused may be about to append a
// command, and then does so under the new term, in which it does not lead. The real leader's entry at that
// index has the same term, so nobody notices that they differ, and the replicas diverge for good
// (raft v1.8.0, hashicorp/raft issue 695).
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.answerHeartbeat)
}

func (t *Transport) answerHeartbeat(rpc raft.RPC) {
	if t.raft.Load() == nil {
		rpc.Respond(nil, errors.New("this node is still starting"))
		return
	}
	heartbeat := rpc.Command.(*raft.AppendEntriesRequest)
	term := t.hear(heartbeat)
	rpc.Respond(&raft.AppendEntriesResponse{Term: term, Success: term == heartbeat.Term}, nil)
}

// hear handles a heartbeat and returns the latest term. That is the heartbeat's own, unless it is refused.
func (t *Transport) hear(heartbeat *raft.AppendEntriesRequest) (term uint64) {
	if term = max(t.raft.Load().CurrentTerm(), t.options.Fence.Term); term > heartbeat.Term {
		return term
	}
	t.noteHeartbeat(raft.ServerID(heartbeat.ID), heartbeat.Term)
	select {
	case t.heartbeats <- raft.RPC{Command: heartbeat, RespChan: make(chan raft.RPCResponse, 1)}: // nobody reads the response
	default:
	}
	return heartbeat.Term
}

// sendHeartbeat sends a heartbeat with the next [pulse], or by itself if there is no hub.
func (t *Transport) sendHeartbeat(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if !t.leads(args.Term) {
		t.quiet.heard(id, 0) // Raft stops its heartbeats only once the held request has returned
		return raft.ErrNotLeader
	}
	if t.options.Hub == nil {
		return t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	term, commit, err := t.beat(id, args)
	*resp = raft.AppendEntriesResponse{Term: term, Success: term == args.Term}
	if !resp.Success {
		commit = 0 // Raft learns of a newer term only from the reply to replication
	}
	t.quiet.heard(id, commit)
	return err
}

// LastHeartbeat returns when the last heartbeat arrived, or else when the transport was made. Raft may
// learn of one much later, if it is waiting for the disk.
func (t *Transport) LastHeartbeat() time.Time { return t.lastHeartbeat.Load().at }

type heardHeartbeat struct {
	from raft.ServerID
	term uint64
	at   time.Time
}

func (t *Transport) noteHeartbeat(from raft.ServerID, term uint64) {
	if last := t.lastHeartbeat.Load(); term < last.term && time.Since(last.at) < t.options.HeartbeatTimeout {
		return // of a deposed leader
	}
	t.lastHeartbeat.Store(&heardHeartbeat{from, term, time.Now()})
	if _, known := t.raft.Load().LeaderWithID(); known != from {
		t.leaderChanged.Notify()
	}
}

// confirmedTerms has each follower's reply to its last pulse. The zero value is ready.
type confirmedTerms struct {
	mu        sync.Mutex
	followers map[raft.ServerID]confirmedTerm
}

type confirmedTerm struct {
	term  uint64
	asked time.Time
}

func (c *confirmedTerms) note(id raft.ServerID, term uint64, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.followers == nil {
		c.followers = make(map[raft.ServerID]confirmedTerm)
	}
	c.followers[id] = confirmedTerm{term, asked}
}

// FollowerTerm returns the term with which a follower last answered a pulse, and when that pulse was sent.
// The follower had no later term then. Both are zero if it has answered none.
func (t *Transport) FollowerTerm(id raft.ServerID) (term uint64, asked time.Time) {
	t.terms.mu.Lock()
	defer t.terms.mu.Unlock()
	last := t.terms.followers[id]
	return last.term, last.asked
}
