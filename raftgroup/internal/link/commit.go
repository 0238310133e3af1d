package link

import (
	"context"

	"github.com/hashicorp/raft"
)

// NoteCommit tells Raft that the leader of a term has committed up to an index, and has that on its disk. It reports whether
// the replica now knows so, which it can only if its own entry at that index is of that term.
//
// A follower otherwise learns of a commit with the next entry, or after the commit timeout (raft v1.8.0, replicate). So it gets
// the empty append that the leader would send then. Entries with the same index and term are the same (Log Matching).
func (t *Transport) NoteCommit(ctx context.Context, leader string, term, index uint64) bool {
	if t.raft.Load().CommitIndex() >= index {
		return true
	}
	var own raft.Log
	if t.options.Log.GetLog(index, &own) != nil || own.Term != term {
		return false
	}
	request := &raft.AppendEntriesRequest{RPCHeader: headerOf([]byte(leader)), Term: term, PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index}
	response, err := ask[raft.AppendEntriesResponse](ctx, t.deliver, raft.RPC{Command: request})
	return err == nil && response.Success
}
