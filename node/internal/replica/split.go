package replica

import (
	"context"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/document"
	"headcount/node/internal/groups"
)

// proposeSplits writes the splits of the document to the shard's log, until ctx ends.
func (r *Replica) proposeSplits(ctx context.Context) {
	var split cluster.Split
	isOwed := func() (splitting bool) {
		split, splitting = r.Document.Stored().Splitting()
		return splitting && split.Parent == int(r.Shard) && !r.Machine.Shape().HasChild(split.Child)
	}
	for ctx.Err() == nil && r.Document.Until(ctx, isOwed) {
		failpoint.Reach(failpoint.SplitNoted, r.Group.Name())
		began := time.Now()
		if _, err := r.Group.Apply(ctx, fsm.AppendSplit(nil, uint32(split.Child))); err != nil {
			wait.Pause(ctx, 100*time.Millisecond)
			continue
		}
		failpoint.Reach(failpoint.SplitApplied, r.Group.Name())
		r.submitted.Store(0)
		r.logger.Info("shard split", "child", split.Child, "took", time.Since(began).Round(time.Millisecond))
	}
}

// BeginSplit records that the entry which is being applied is a split. It returns a time before which the replica has
// every write, or zero if the replica answers no reads. It also hands over the child shard's [groups.Draft], if there is
// one.
func (r *Replica) BeginSplit() (asOf time.Time, _ *groups.Draft) {
	r.halving.Store(true)
	if r.answers.Load() {
		asOf, _ = r.progress.asOf(r.Machine.Index())
	}
	return asOf, r.takeDraft()
}

// hasNewChild reports whether the machine has split off a child that a majority may not have yet.
func (r *Replica) hasNewChild(s *cluster.State) bool {
	return r.Machine.Shape().Children>>document.Established(s) != 0
}

// tidyAfterSplits frees the state from before a split, and has a snapshot taken, so that neither a restart nor a
// move needs the whole of it again.
func (r *Replica) tidyAfterSplits() {
	for {
		if r.halved.Await(r.ctx.Done(), 0); r.ctx.Err() != nil {
			return
		}
		r.Group.RequireSnapshot(r.Machine.Index())
		r.owner.Halved()
	}
}

// isUndividedOn reports whether this replica, or another of some that answers, has no snapshot since its last split.
// A new replica might get the one before, and need memory for both halves.
func (r *Replica) isUndividedOn(nodes []string) bool {
	return r.Group.OwesSnapshot() || slices.ContainsFunc(nodes, func(id string) bool {
		theirs, _, _ := r.Peers.Group(id, r.Group.Name())
		return theirs.Undivided
	})
}
