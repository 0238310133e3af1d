package replica

import (
	"context"
	"math/bits"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/internal/failpoint"
	"headcount/internal/pace"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
)

const (
	// prepareEvery is how often a replica looks for more to prepare, and a leader whether the others are ready.
	prepareEvery = 20 * time.Millisecond
	// prepareRetry is the pause after a draft could not be begun.
	prepareRetry = 5 * time.Second
	// stragglerWait is how long a majority that is ready waits for other voters that answer.
	stragglerWait = time.Minute
)

// preparation is this replica's work for the next split.
type preparation struct {
	child   int
	draft   *groups.Draft // nil once it is discarded
	ready   atomic.Bool
	taken   atomic.Bool   // the split wants the draft
	stopped chan struct{} // closed when the work has ended
	stop    context.CancelFunc
}

// dueSplit returns the split of this shard that the document is preparing, if there is one.
func (r *Replica) dueSplit() (_ cluster.Split, ok bool) {
	if s := r.Document.Stored(); s.IsPreparing(int(r.Shard)) {
		return *s.Preparing, true
	}
	return cluster.Split{}, false
}

// awaitDueSplit waits for the next split of this shard that the document prepares. It is not ok if ctx ends before.
func (r *Replica) awaitDueSplit(ctx context.Context) (split cluster.Split, ok bool) {
	ok = ctx.Err() == nil && r.Document.Until(ctx, func() (due bool) {
		split, due = r.dueSplit()
		return due
	})
	return split, ok
}

// prepareSplits gets this replica ready for the splits that the document announces, until it stops.
func (r *Replica) prepareSplits() {
	for split, ok := r.awaitDueSplit(r.ctx); ok; split, ok = r.awaitDueSplit(r.ctx) {
		ctx, stop := context.WithCancel(r.ctx)
		p, err := r.beginPreparation(split.Child, stop)
		r.unprepared.Store(&err)
		switch {
		case err != nil:
			r.logger.Error("the replica cannot prepare its split, and tries again", "child", split.Child, "err", err)
			wait.Pause(ctx, prepareRetry)
		case p == nil:
			wait.Pause(ctx, prepareEvery)
		default:
			r.prepare(ctx, p)
		}
		stop()
	}
}

// beginPreparation starts to prepare a split. It returns nil if it is too late for that, or too early: a replica that is
// catching up would divide an outdated state, perhaps for an earlier split.
func (r *Replica) beginPreparation(child int, stop context.CancelFunc) (*preparation, error) {
	r.drafting.Lock()
	defer r.drafting.Unlock()
	if r.halving.Load() || !r.Serves() {
		return nil, nil
	}
	if shape := r.Machine.Shape(); shape.HasChild(child) || bits.OnesCount64(shape.Children) != len(r.Document.Stored().Children()[r.Shard]) {
		return nil, nil
	}
	draft, err := r.Groups.DraftShard(r.Machine, uint32(child), r.placed().Voters)
	if err != nil {
		return nil, err
	}
	p := &preparation{child: child, draft: draft, stopped: make(chan struct{}), stop: stop}
	r.preparation.Store(p)
	return p, nil
}

// prepare keeps the draft up to date until the split takes it, a snapshot replaces the state, or the replica stops.
func (r *Replica) prepare(ctx context.Context, p *preparation) {
	defer r.preparation.CompareAndSwap(p, nil)
	defer close(p.stopped)
	failpoint.Reach(failpoint.SplitDrafted, r.Group.Name())
	for began := time.Now(); p.draft.Advance(ctx) == nil; wait.Pause(ctx, prepareEvery) {
		if !p.ready.Load() {
			failpoint.Reach(failpoint.SplitDivided, r.Group.Name())
			p.ready.Store(true)
			r.logger.Info("the replica is ready to split", "child", p.child, "took", time.Since(began).Round(time.Millisecond))
		}
	}
	if !p.taken.Load() {
		p.ready.Store(false)
		p.draft.Discard()
		p.draft = nil
		r.owner.Halved()
	}
}

// takeDraft completes the preparation, and returns its draft, which is the caller's then. It returns nil if there is none.
func (r *Replica) takeDraft() *groups.Draft {
	r.drafting.Lock()
	defer r.drafting.Unlock()
	p := r.preparation.Load()
	if p == nil {
		return nil
	}
	p.taken.Store(true)
	p.stop()
	if <-p.stopped; p.draft != nil {
		_ = p.draft.Advance(pace.Hurry(r.ctx)) // what it leaves, the split does, but without writing the draft as it goes
	}
	return p.draft
}

// preparedChild returns the child that the replica can split off without delay, 0 if there is none.
func (r *Replica) preparedChild() int {
	if p := r.preparation.Load(); p != nil && p.ready.Load() {
		return p.child
	}
	return 0
}

// announceSplits has the child of a prepared split added to the document, until ctx ends. This node leads the shard.
func (r *Replica) announceSplits(ctx context.Context) {
	for split, ok := r.awaitDueSplit(ctx); ok; split, ok = r.awaitDueSplit(ctx) {
		if !r.awaitPrepared(ctx, split) {
			continue
		}
		failpoint.Reach(failpoint.SplitPrepared, r.Group.Name())
		if err := r.Cluster.Propose(ctx, cluster.Command{Prepared: &split}); err != nil {
			r.logger.Debug("this shard is ready to split, but could not tell the cluster so; trying again", "err", err)
			wait.Pause(ctx, prepareEvery)
		}
	}
}

// awaitPrepared waits until this replica and a majority are ready for a split, and for a while for the others that
// answer. It returns false if the split is no longer due, or ctx ends.
func (r *Replica) awaitPrepared(ctx context.Context, split cluster.Split) bool {
	var since time.Time // that a majority is ready
	for ; ctx.Err() == nil; wait.Pause(ctx, prepareEvery) {
		if due, ok := r.dueSplit(); !ok || due != split {
			break
		}
		voters := r.placed().Voters
		ready, awaited := r.countPrepared(voters, split.Child)
		switch {
		case r.preparedChild() != split.Child || 2*ready <= len(voters):
			since = time.Time{}
		case awaited == 0 || !since.IsZero() && time.Since(since) > stragglerWait:
			return true
		case since.IsZero():
			since = time.Now()
		}
	}
	return false
}

// countPrepared counts the voters that are ready to split off a child, and the others that answer.
func (r *Replica) countPrepared(voters []string, child int) (ready, awaited int) {
	for _, id := range voters {
		theirs, _, heard := r.Peers.Group(id, r.Group.Name())
		switch {
		case id == r.Self, heard && theirs.Prepared == child:
			ready++
		case heard:
			awaited++
		}
	}
	return ready, awaited
}
