package replica

import (
	"context"
	"sort"
	"time"

	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/clock"
)

// Schedule says when ticks are due.
type Schedule interface {
	// Next returns the first instant of the schedule after t. It depends on t
	// alone.
	Next(t time.Time) time.Time
}

// tickEvery is how often a leader looks whether a tick is due.
const tickEvery = 200 * time.Millisecond

// tick proposes the ticks that are due, each for its scheduled instant, until ctx ends. While the time is in doubt none is due.
func (r *Replica) tick(ctx context.Context) {
	wait.Every(ctx, tickEvery, func() {
		now, certain := r.Clock.Certain()
		if !certain {
			return
		}
		due, ok := dueTick(r.Schedule(), r.Machine.Stats().LastTick, now)
		if !ok || !r.markIfLate(ctx, due, now) {
			r.stampLog(ctx, now)
			return
		}
		if _, err := r.Group.Apply(ctx, fsm.AppendTick(nil, fsm.Tick{Now: now, Scheduled: due})); err != nil {
			// It may yet be applied; proposed again it changes nothing.
			r.logger.Warn("a scheduled tick could not be applied yet; trying again", "scheduled", time.Unix(due, 0), "err", err)
		}
	})
}

// dueTick returns the latest instant of a schedule in (last, now], all in Unix seconds. Earlier ticks that were missed are
// left out: each would only repeat the present counts, and push a true point out of the history.
func dueTick(schedule Schedule, last, now int64) (due int64, ok bool) {
	next := func(t int64) int64 { return schedule.Next(time.Unix(t, 0)).Unix() }
	if schedule == nil || next(last) > now {
		return 0, false
	}
	// The latest instant is the first time from which the next one lies ahead.
	return last + int64(sort.Search(int(now-last), func(i int) bool { return next(last+int64(i)) > now })), true
}

// markIfLate marks a tick that is more than a bucket's width late, unless that was done just now. It reports whether the tick
// may take place: without its mark, which a full outbox refuses, a late tick would pass for one in time.
func (r *Replica) markIfLate(ctx context.Context, due, now int64) bool {
	isTimely := func() bool { return now-max(due, r.Machine.TickCountedAt(due)) <= r.birth().BucketSeconds }
	if !isTimely() && !r.Machine.OutboxIsFull() {
		if _, err := r.Group.Apply(ctx, fsm.AppendLateTicks(nil, due, now)); err != nil {
			r.logger.Warn("an overdue tick could not be recorded in the Raft log yet", "scheduled", time.Unix(due, 0), "err", err)
		}
	}
	return isTimely()
}

// stampLog keeps the time in the log fresh while nobody writes: if all nodes go down, it tells for
// how long. Order values are forgotten only as entries come, so there is one each second while the shard has any.
func (r *Replica) stampLog(ctx context.Context, now int64) {
	s := r.Machine.Stats()
	if time.Duration(now-s.Time)*time.Second < clock.StampEvery && (s.OrderValues == 0 || now <= s.Time) {
		return
	}
	if _, err := r.Group.Apply(ctx, fsm.AppendBatchHeader(nil, now)); err != nil {
		r.logger.Warn("the cluster's time could not be recorded in the Raft log yet", "err", err)
	}
}
