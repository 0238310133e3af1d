package link

import (
	"cmp"
	"slices"

	"github.com/hashicorp/raft"
)

// vouchFor has Raft judge an unknown candidate by its log, if that log is ahead of this replica's.
//
// The library refuses a candidate that is not a voter in the replica's own configuration (raft v1.8.0,
// requestVote and requestPreVote). A replica that has missed the candidate's promotion can learn of it
// only from a leader, so the two of them never elect one. The library uses the header's ID only for that
// check, and records the vote under the header's address. So the ID is replaced by a known voter's.
//
// Raft's safety does not rest on the check: a server votes without consulting its configuration (Ongaro,
// "Consensus: Bridging Theory and Practice", 2014, section 4.1). One vote per term, the comparison of
// logs, loyalty to a live leader and the [Fence] all still apply. A removed server is not ahead of a
// replica that has its committed removal, so it still cannot raise that replica's term.
func (t *Transport) vouchFor(candidate *raft.RPCHeader, lastTerm, lastIndex uint64) {
	voters := t.voters()
	if len(voters) == 0 || slices.Contains(voters, raft.ServerID(candidate.ID)) {
		return
	}
	if term, index, ok := t.lastEntry(); ok && cmp.Or(cmp.Compare(lastTerm, term), cmp.Compare(lastIndex, index)) > 0 {
		candidate.ID = []byte(voters[0])
	}
}

// voters returns the voters of the latest configuration.
func (t *Transport) voters() (ids []raft.ServerID) {
	for _, s := range t.raft.Load().GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// lastEntry returns the last entry of the log, or else of the snapshot. It may fail while they change.
func (t *Transport) lastEntry() (term, index uint64, ok bool) {
	index = t.raft.Load().LastIndex()
	var entry raft.Log
	if t.options.Log.GetLog(index, &entry) == nil {
		return entry.Term, index, true
	}
	snapshots, err := t.options.Snapshots.List() // newest first
	if err != nil || len(snapshots) == 0 {
		return 0, 0, false
	}
	return snapshots[0].Term, index, snapshots[0].Index == index
}

// RequestVote implements [raft.Transport].
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.canvass(args, func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
}

// RequestPreVote implements [raft.WithPreVote].
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.canvass(args, func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}
