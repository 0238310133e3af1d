package link

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Fence is an entry that was committed after the last removal of a server.
//
// A node that is removed deletes its replica, and may get an empty one later. A node that has missed all
// this still counts it as a voter, and the two may be a majority of the old configuration. So a replica
// refuses candidates that lack the fence, and leaders of earlier terms. No rightful leader is among them.
type Fence struct{ Term, Index uint64 }

var errFenced = errors.New("the sender has an outdated configuration of the group")

// check returns an error for a request whose sender is behind the fence.
func (f Fence) check(command any) error {
	sender := f
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		sender.Term = c.Term
	case *raft.InstallSnapshotRequest:
		sender.Term = c.Term
	case *raft.RequestVoteRequest:
		sender = Fence{c.LastLogTerm, c.LastLogIndex}
	case *raft.RequestPreVoteRequest:
		sender = Fence{c.LastLogTerm, c.LastLogIndex}
	}
	if sender.Term < f.Term || sender.Term == f.Term && sender.Index < f.Index {
		return errFenced
	}
	return nil
}
