package raftgroup

import "time"

// The replicas of a group have the same log, so their snapshots are due at the same moment. They take turns, so that
// the others are a majority at full speed. This is the one-bit algorithm (Lamport, "The Mutual Exclusion Problem",
// 1986): a replica claims the turn, and has it when every other has said since then that it makes no claim. Of two that
// claim it, the one with the higher ID steps back. A replica that does not answer is not waited for.

// ClaimsSnapshot reports whether this replica is taking a snapshot, or asks for the turn. See [Options.ClaimOf].
func (g *Group) ClaimsSnapshot() bool { return g.claimed.Load() != nil }

func (g *Group) claim() time.Time {
	g.claimed.CompareAndSwap(nil, new(time.Now()))
	return *g.claimed.Load()
}

// hasTurn claims the turn, and reports whether this replica has it. It is asked again until it does.
func (g *Group) hasTurn() bool {
	if g.options.ClaimOf == nil {
		return true
	}
	since, free := g.claim(), true
	for _, id := range g.Voters() {
		claims, asked, heard := g.options.ClaimOf(id)
		if claims && id < g.options.Node {
			g.claimed.Store(nil)
			return false
		}
		free = free && (!heard || !claims && asked.After(since))
	}
	return free
}
