package raftgroup

import "time"

// The replicas of a group have the same log, so their snapshots are due at the same moment. They take turns, so that
// the others are a majority at full speed. This is the one-bit algorithm (Lamport, "The Mutual Exclusion Problem",
// 1986): a replica claims the turn, and has it when every other has said since then that it makes no claim. Of two that
// claim it, the one with the newer snapshot steps back, or else the one with the higher ID. A replica that does not
// answer is not waited for.

// SnapshotClaim returns the first index that this replica's last snapshot lacks, while the replica takes a snapshot or asks
// for its turn. Otherwise it returns 0. See [Options.ClaimOf].
func (g *Group) SnapshotClaim() uint64 {
	if g.claimed.Load() == nil {
		return 0
	}
	return g.snapshots.Covered() + 1
}

func (g *Group) claim() time.Time {
	g.claimed.CompareAndSwap(nil, new(time.Now()))
	return *g.claimed.Load()
}

// hasTurn claims the turn, and reports whether this replica has it. It is asked again until it does.
func (g *Group) hasTurn() bool {
	if g.options.ClaimOf == nil {
		return true
	}
	since, ours, free := g.claim(), g.SnapshotClaim(), true
	for _, id := range g.Voters() {
		theirs, asked, heard := g.options.ClaimOf(id)
		if theirs != 0 && (theirs < ours || theirs == ours && id < g.options.Node) {
			g.claimed.Store(nil)
			return false
		}
		free = free && (!heard || theirs == 0 && asked.After(since))
	}
	return free
}
