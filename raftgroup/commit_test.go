package raftgroup

import "testing"

func TestAFollowerTakesACommitOnlyForTheLeadersOwnEntry(t *testing.T) {
	t.Parallel()
	s := startScripted(t, LogInWAL)
	old := seeded().then(seedIndex, 20)
	s.mustAppend(old, seedIndex, 20, 10)
	if !s.NoteCommit(t.Context(), "n1", old.term(), 12) {
		t.Error("the commit of an entry that the follower has is not taken")
	}
	s.awaitState(old, 12)

	next := old.then(12, 30) // the follower's entries from 13 on were never committed
	for _, index := range []uint64{15, 25} {
		if s.NoteCommit(t.Context(), "n1", next.term(), index) || s.CommitIndex() != 12 {
			t.Errorf("the next leader's commit of %d has led to the commit index %d", index, s.CommitIndex())
		}
	}
	s.mustAppend(next, 12, 30, 12)
	if !s.NoteCommit(t.Context(), "n1", next.term(), 25) {
		t.Error("the next leader's commit is not taken")
	}
	s.awaitState(next, 25)
}
