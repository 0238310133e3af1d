package link

import "github.com/hashicorp/raft"

// LossCheck keeps Raft from seeing the requests of nodes that have lost log entries, because Raft assumes that no node ever loses
// entries.
type LossCheck interface {
	// CheckLeader is shown what a leader says of its log. Raft does not get a request for which it returns an error.
	CheckLeader(*raft.AppendEntriesRequest) error
	// CheckCandidate returns an error to keep a vote request from Raft. It also checks this node's own requests.
	CheckCandidate(id string, lastTerm, lastIndex uint64) error
	// Resend returns an index from which the leader is to send its log before a request is taken, or 0.
	Resend(*raft.AppendEntriesRequest) uint64
}

// objection returns the [LossCheck]'s objection to a request. It has none to heartbeats, so a replica always knows who leads.
func (t *Transport) objection(command any) error {
	check := t.options.LossCheck
	if check == nil {
		return nil
	}
	switch request := command.(type) {
	case *raft.AppendEntriesRequest:
		if !isHeartbeat(request) {
			return check.CheckLeader(request)
		}
	case *raft.InstallSnapshotRequest:
		return check.CheckLeader(probeFor(request))
	case *raft.RequestVoteRequest:
		return check.CheckCandidate(string(request.ID), request.LastLogTerm, request.LastLogIndex)
	case *raft.RequestPreVoteRequest:
		return check.CheckCandidate(string(request.ID), request.LastLogTerm, request.LastLogIndex)
	}
	return nil
}

// askAgain answers an append in Raft's place if the [LossCheck] wants earlier entries: as a follower would whose log is short.
func (t *Transport) askAgain(rpc raft.RPC) (answered bool) {
	request, isAppend := rpc.Command.(*raft.AppendEntriesRequest)
	if !isAppend || t.options.LossCheck == nil {
		return false
	}
	from := t.options.LossCheck.Resend(request)
	if from > 0 {
		rpc.Respond(&raft.AppendEntriesResponse{Term: request.Term, LastLog: from - 1, NoRetryBackoff: true}, nil)
	}
	return from > 0
}

// canvass sends a request for a vote.
func (t *Transport) canvass(request any, send func() error) error {
	if err := t.objection(request); err != nil {
		return err
	}
	return redial(send)
}
