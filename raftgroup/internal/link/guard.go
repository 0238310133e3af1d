package link

import "github.com/hashicorp/raft"

// Guard keeps Raft from seeing the requests of nodes that have lost log entries, because Raft assumes that no node ever loses
// entries.
type Guard interface {
	// CheckLeader is shown what a leader says of its log. Raft does not get a request for which it returns an error.
	CheckLeader(*raft.AppendEntriesRequest) error
	// CheckCandidate returns an error to keep a vote request from Raft. It also checks this node's own requests.
	CheckCandidate(id string, lastTerm, lastIndex uint64) error
	// Resend returns an index from which the leader is to send its log before a request is taken, or 0.
	Resend(*raft.AppendEntriesRequest) uint64
}

// guard returns the [Guard]'s objection to a request. It has none to heartbeats, so a replica always knows who leads.
func (t *Transport) guard(command any) error {
	g := t.options.Guard
	if g == nil {
		return nil
	}
	switch request := command.(type) {
	case *raft.AppendEntriesRequest:
		if !isHeartbeat(request) {
			return g.CheckLeader(request)
		}
	case *raft.InstallSnapshotRequest:
		return g.CheckLeader(probeFor(request))
	case *raft.RequestVoteRequest:
		return g.CheckCandidate(string(request.ID), request.LastLogTerm, request.LastLogIndex)
	case *raft.RequestPreVoteRequest:
		return g.CheckCandidate(string(request.ID), request.LastLogTerm, request.LastLogIndex)
	}
	return nil
}

// askAgain answers an append in Raft's place if the [Guard] wants earlier entries: as a follower would whose log is short.
func (t *Transport) askAgain(rpc raft.RPC) (answered bool) {
	request, isAppend := rpc.Command.(*raft.AppendEntriesRequest)
	if !isAppend || t.options.Guard == nil {
		return false
	}
	from := t.options.Guard.Resend(request)
	if from > 0 {
		rpc.Respond(&raft.AppendEntriesResponse{Term: request.Term, LastLog: from - 1, NoRetryBackoff: true}, nil)
	}
	return from > 0
}

// canvass sends a request for a vote.
func (t *Transport) canvass(request any, send func() error) error {
	if err := t.guard(request); err != nil {
		return err
	}
	return redial(send)
}
