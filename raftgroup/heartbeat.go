package raftgroup

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// Heartbeats are answered at once, and Raft hears of them in its main loop.
//
// The main loop may be waiting for the disk, and a heartbeat's sender asks only whether this node
// has a newer term. Raft's library has a heartbeat change the node's term there and then, if it
// is of a newer one. But a leader that was paused may be about to put a command into its log: it
// then does so under the new term, which it does not lead. The real leader's entry at that index
// has the same term, so nobody sees that they differ, and the replicas differ for good
// (raft v1.8.0, hashicorp/raft issue 695).

// SetHeartbeatHandler implements [raft.Transport].
func (t *raftTransport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.answerHeartbeat)
}

func (t *raftTransport) answerHeartbeat(rpc raft.RPC) {
	if t.raft.Load() == nil {
		rpc.Respond(nil, errors.New("this node is only starting"))
		return
	}
	heartbeat := rpc.Command.(*raft.AppendEntriesRequest)
	term := t.hear(heartbeat)
	rpc.Respond(&raft.AppendEntriesResponse{Term: term, Success: term == heartbeat.Term}, nil)
}

// hear takes a heartbeat, and returns the latest term: its own, unless it is refused.
func (t *raftTransport) hear(heartbeat *raft.AppendEntriesRequest) (term uint64) {
	if term = max(t.raft.Load().CurrentTerm(), t.fence.Term); term > heartbeat.Term {
		return term
	}
	t.noteHeartbeat()
	select {
	case t.heartbeats <- raft.RPC{Command: heartbeat, RespChan: make(chan raft.RPCResponse, 1)}: // nobody waits for that
	default:
	}
	return heartbeat.Term
}

// sendHeartbeat sends one with the next [pulse], or alone while older programs may get it.
func (t *raftTransport) sendHeartbeat(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if !t.host.shares() {
		return t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	if !t.leads(args.Term) {
		t.quiet.heard(id, 0) // Raft ends its heartbeats only once the request that is held has returned
		return raft.ErrNotLeader
	}
	term, commit, err := t.beat(id, args)
	*resp = raft.AppendEntriesResponse{Term: term, Success: term == args.Term}
	if !resp.Success {
		commit = 0 // Raft learns of a newer term only from the reply to replication
	}
	t.quiet.heard(id, commit)
	return err
}

func (t *raftTransport) noteHeartbeat() {
	now := time.Now()
	t.lastHeartbeat.Store(&now)
}
