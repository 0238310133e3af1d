package raftgroup

import (
	"bytes"
	"fmt"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/logstore"
)

// A leader has every entry that was committed before its term (Leader Completeness), as long as no voter forgets. A voter
// that returns from an older copy of its disk has forgotten, and may elect a leader that lacks some. Raft would then have
// the replicas that still hold those entries replace them.
//
// So a replica remembers the last entry that it has applied, also across restarts, and compares what a leader sends with
// all that it has up to there. A difference is a loss. From then on the replica takes no entry and no snapshot, and no
// part in elections.
//
// A leader that has replaced that part of its log by a snapshot shows nothing to compare.

// Loss returns an error that names a committed entry which the group's leader lacks, or nil if no loss is known.
func (g *Group) Loss() error {
	if loss := g.loss.Load(); loss != nil {
		return *loss
	}
	return nil
}

// NoteLeader records a loss if the commit index of the leader id is below what this replica knew to be committed when it was
// opened. The leader must have committed an entry of its own term, and so all its earlier entries. This check finds a loss even
// while the leader has nothing to send.
func (g *Group) NoteLeader(id string, term, committed uint64) {
	if committed < g.committedBefore && term >= g.Term() {
		g.noteLoss(id, committed+1)
	}
}

// lossCheck is the group as its [link.LossCheck].
type lossCheck struct{ *Group }

// CheckLeader implements [link.LossCheck].
func (g lossCheck) CheckLeader(a *raft.AppendEntriesRequest) error {
	committed := g.store.Committed() // first: the term may rise, and entries of the later one be committed
	if a.PrevLogEntry > committed.Index || a.Term < g.Term() {
		return g.Loss()
	}
	if a.PrevLogEntry > 0 && g.contradicts(committed, &raft.Log{Index: a.PrevLogEntry, Term: a.PrevLogTerm}, false) {
		g.noteLoss(string(a.ID), a.PrevLogEntry)
	}
	for _, theirs := range a.Entries {
		if g.Loss() == nil && theirs.Index <= committed.Index && g.contradicts(committed, theirs, true) {
			g.noteLoss(string(a.ID), theirs.Index)
		}
	}
	return g.Loss()
}

// Resend implements [link.LossCheck]. A leader does not resend an entry whose index and term the follower has, but those two do not
// prove that the entries are equal: see [Group.contradicts]. So a replica that returns asks once for its last committed entry.
func (g lossCheck) Resend(a *raft.AppendEntriesRequest) uint64 {
	last := g.committedBefore
	if last <= g.snapshots.Covered() || a.PrevLogEntry < last || a.PrevLogEntry > g.LastIndex() || a.Term < g.Term() || g.resent.Swap(true) {
		return 0
	}
	return last
}

// CheckCandidate implements [link.LossCheck]. Raft prefers a log of a later term, even if it ends before a committed entry.
// After a loss, that would let the replica that was away win, and have the majority stand apart.
func (g lossCheck) CheckCandidate(id string, lastTerm, lastIndex uint64) error {
	switch may, committed := g.options.MayVoteFor, g.store.Committed(); {
	case id == g.options.Node:
	case may != nil && !may(id):
		return fmt.Errorf("this node has not met candidate %s since this process started", id)
	case lastIndex < committed.Index && lastTerm > committed.Term:
		return fmt.Errorf("candidate %s lacks entry %d, which is committed", id, committed.Index)
	}
	return g.Loss()
}

// contradicts reports whether another entry is committed at the index of a leader's. Equal terms do not rule that out,
// because a voter that has forgotten its vote can elect a second leader in one term.
func (g *Group) contradicts(committed logstore.Position, theirs *raft.Log, hasData bool) bool {
	if theirs.Index == committed.Index && !hasData { // as in most requests, so the log is not read
		return theirs.Term != committed.Term
	}
	var ours raft.Log
	if theirs.Index <= g.snapshots.Covered() || g.log.GetLog(theirs.Index, &ours) != nil { // what a snapshot replaces may be in the log still
		return theirs.Term > committed.Term || theirs.Index == committed.Index && theirs.Term != committed.Term
	}
	return theirs.Term != ours.Term || hasData && (theirs.Type != ours.Type || !bytes.Equal(theirs.Data, ours.Data))
}

func (g *Group) noteLoss(leader string, index uint64) {
	loss := fmt.Errorf("the group's leader %s lacks entry %d, although the entries up to %d were committed", leader, index, g.store.Committed().Index)
	if g.loss.CompareAndSwap(nil, &loss) {
		g.logger.Error("acknowledged writes are lost: this replica keeps those writes, and takes no further part in its Raft group", "evidence", loss)
	}
}

// noteSnapshot notes that the replica has the newest snapshot.
func (g *Group) noteSnapshot() error {
	list, err := g.snapshots.List() // newest first
	if len(list) > 0 {
		g.store.Confirm(list[0].Index)
		g.store.Commit(logstore.Position{Index: list[0].Index, Term: list[0].Term})
	}
	return err
}
