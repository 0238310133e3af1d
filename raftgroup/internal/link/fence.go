package link

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Fence is a committed entry that every rightful leader has. A replica refuses candidates that lack it, and
// leaders of earlier terms. raftgroup.Fence says why.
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
