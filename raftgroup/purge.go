package raftgroup

import (
	"context"
	"time"

	"headcount/internal/wait"
)

// purgeLookEvery is how often a purge looks whether what it waits for has happened.
const purgeLookEvery = 50 * time.Millisecond

// Purge rids the group's files of all entries that the log has now, and of all earlier states of the machine. It gives
// followers some grace to fetch the entries, has [TakeSnapshots] take a snapshot, and deletes them. It also ends the
// transfers of older snapshots: their followers need the new one anyway, because the log between the two is gone.
//
// applied returns the index of the last command that the machine has applied. Raft takes no snapshot after one of its
// own entries, so a purge may wait for the next command. One purge runs at a time.
func (g *Group) Purge(ctx context.Context, applied func() uint64, grace time.Duration) error {
	state, last := applied(), g.LastIndex()
	end, err := g.store.FileEnd(last)
	if end > 0 {
		wait.Pause(ctx, grace)
	}
	for err == nil { // again if an append has come between the snapshot and the cut
		if end, err = g.awaitSnapshot(ctx, applied, state, last); err != nil || end == 0 {
			break
		}
		if !g.transport.UnlessInstalling(func() { err = g.cutLog(end) }) {
			wait.Pause(ctx, purgeLookEvery)
		}
	}
	if err != nil {
		return err
	}
	if err := g.snapshots.RetireBefore(state); err != nil {
		return err
	}
	return g.store.Scrub()
}

// awaitSnapshot returns when a snapshot has the machine's state at one index, and all that shares a file with the log's
// entries up to another. end is the last of those.
func (g *Group) awaitSnapshot(ctx context.Context, applied func() uint64, state, last uint64) (end uint64, err error) {
	for ; ctx.Err() == nil; wait.Pause(ctx, purgeLookEvery) {
		end, err = g.store.FileEnd(last) // again each time: a leader may replace entries that are not committed
		switch needed := max(state, end); {
		case err != nil || min(g.snapshots.Covered(), g.raft.AppliedIndex()) >= needed: // a snapshot may be stored, and not restored
			return end, err
		case applied() >= needed:
			g.snapshotForPurge.Store(needed)
		}
	}
	return 0, ctx.Err()
}

// SnapshotsForPurge reports whether a purge waits for the next snapshot.
func (g *Group) SnapshotsForPurge() bool { return g.snapshots.Covered() < g.snapshotForPurge.Load() }

// cutLog deletes the entries up to an index that a snapshot covers. The caller keeps Raft from taking or installing a snapshot.
func (g *Group) cutLog(end uint64) error {
	first, err := g.log.FirstIndex()
	if err != nil || first == 0 || first > end {
		return err
	}
	return g.log.DeleteRange(first, end)
}
