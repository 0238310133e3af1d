package handover

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/fitness"
	"headcount/node/internal/peers"
	"headcount/raftgroup"
)

// napMin is half of the mean time between two samples of the scheduling delay.
const napMin = 50 * time.Millisecond

// awaitInterval returns when the next interval begins, with the longest delay by which this process was woken
// meanwhile, and the number of processors that it has used.
func awaitInterval(ctx context.Context) (delay time.Duration, used float64) {
	began, usedBefore := time.Now(), peers.ProcessorTime()
	end := began.Add(wait.UntilNext(fitness.Interval))
	for now := began; now.Before(end) && ctx.Err() == nil; now = time.Now() {
		nap := min(napMin+rand.N(2*napMin), end.Sub(now)) // at random, or it could keep step with the period of a quota
		wait.Pause(ctx, nap)
		delay = max(delay, time.Since(now)-nap)
	}
	return delay, float64(peers.ProcessorTime()-usedBefore) / float64(time.Since(began))
}

// ProbeDisk measures the disk by syncing one byte in each interval, until ctx ends. The Raft logs measure the disk only
// while entries are written, and the followers of a leader that hangs write none.
func (ct *Controller) ProbeDisk(ctx context.Context) {
	for ; ctx.Err() == nil; wait.Pause(ctx, time.Minute) {
		if err := ct.probeDisk(ctx); err != nil {
			ct.Logger.Warn("a test write to the disk has failed, so the disk's speed is measured only by writes to the Raft logs", "err", err)
		}
	}
}

func (ct *Controller) probeDisk(ctx context.Context) error {
	defer ct.probed.Store(0)
	file, err := os.CreateTemp(ct.Dir.Spool(), "probe-")
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // nothing in it is kept
	var last time.Duration
	for err = os.Remove(file.Name()); err == nil && ctx.Err() == nil; wait.Pause(ctx, wait.UntilNext(fitness.Interval)) {
		ct.probing.Start()
		_, err = file.WriteAt([]byte{0}, 0)
		err = errors.Join(err, file.Sync())
		took := ct.probing.Stop()
		ct.probed.Store(int64(min(took, last))) // a single stall is no reason to act once it is over
		last = took
	}
	return err
}

// syncTime returns how long the last probes have taken, or a sync in progress if that is longer.
func (ct *Controller) syncTime() time.Duration {
	longest := max(ct.probing.Elapsed(), time.Duration(ct.probed.Load()))
	for _, group := range ct.Groups.All() {
		longest = max(longest, group.WritingFor())
	}
	return longest
}

func (ct *Controller) isSaving() bool {
	return ct.IsBackingUp() || slices.ContainsFunc(ct.Groups.All(), func(g *raftgroup.Group) bool { return g.SnapshotClaim() != 0 })
}
