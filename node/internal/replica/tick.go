package replica

import (
	"context"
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

// tick proposes the ticks that are due, each for its scheduled instant, until ctx ends. After
// downtime the missed ones come first, in order. While the time is in doubt none is due.
func (r *Replica) tick(ctx context.Context) {
	wait.Every(ctx, tickEvery, func() {
		for ctx.Err() == nil {
			now, certain := r.Clock.Certain()
			if !certain {
				return
			}
			due, ok := r.dueTick(now)
			if !ok {
				r.stampLog(ctx, now)
				return
			}
			r.markLate(ctx, due, now)
			if _, err := r.Group.Apply(ctx, fsm.AppendTick(nil, fsm.Tick{Now: now, Scheduled: due})); err != nil {
				// It may yet be applied; proposed again it changes nothing.
				r.logger.Warn("a scheduled tick could not be applied yet; trying again", "scheduled", time.Unix(due, 0), "err", err)
				return
			}
		}
	})
}

// dueTick returns the earliest tick that is owed. All times are Unix seconds.
func (r *Replica) dueTick(now int64) (due int64, ok bool) {
	schedule := r.Schedule()
	if schedule == nil {
		return 0, false
	}
	next := func(t int64) int64 { return schedule.Next(time.Unix(t, 0)).Unix() }
	stats := r.Machine.Stats()
	due = next(stats.LastTick)
	if due > now {
		return due, false
	}
	// More missed ticks than the history keeps would only push each other out.
	gap := next(next(now)) - next(now)
	if oldest := now - gap*int64(max(stats.Settings.HistoryPoints, 1)); due < oldest {
		due = next(oldest)
	}
	return due, due <= now
}

// markLate marks a tick that is more than a bucket's width late, and those after it that are, unless
// that was done just now. Without the mark, which a full outbox refuses, the tick takes place too.
func (r *Replica) markLate(ctx context.Context, due, now int64) {
	width := r.birth().BucketSeconds
	if now-due <= width || now-r.Machine.TickCountedAt(due) <= width {
		return
	}
	if _, err := r.Group.Apply(ctx, fsm.AppendLateTicks(nil, due, now)); err != nil {
		r.logger.Warn("overdue ticks could not be recorded in the Raft log", "since", time.Unix(due, 0), "err", err)
	}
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
