package audiences

import (
	"context"
	"time"

	"headcount/fsm"
	"headcount/internal/ratelog"
	"headcount/internal/saved"
	"headcount/internal/wait"
	"headcount/node/internal/read"
	"headcount/node/internal/replica"
)

const lookEvery = 200 * time.Millisecond

// counter runs the passes of one leadership of shard 0.
type counter struct {
	*Service
	shard  *replica.Replica
	passes *read.Passes
	budget budget
	failed bool  // the last pass has failed
	noted  int64 // the last tick that needs no pass
}

// Lead is a duty of the leader of shard 0. It counts the saved audiences, and keeps their history.
func (sv *Service) Lead(ctx context.Context, r *replica.Replica) {
	c, log := counter{Service: sv, shard: r, passes: read.NewPasses(nil)}, ratelog.New(sv.logger)
	for ; ctx.Err() == nil; wait.Pause(ctx, lookEvery) {
		catalog := sv.Document.Catalog()
		if len(catalog.Audiences) == 0 {
			sv.Document.Until(ctx, sv.anySaved)
			c.noted = r.Machine.Stats().LastTick
		} else if err := c.passIfDue(ctx, catalog); err != nil && ctx.Err() == nil && catalog == sv.Document.Catalog() {
			log.Warn("the saved audiences keep their last counts for now", "counting them has failed", "err", err)
		}
	}
}

func (c *counter) passIfDue(ctx context.Context, catalog *saved.Catalog) error {
	tick, began, now := c.shard.Machine.Stats().LastTick, time.Now(), c.Clock.Now()
	due, forTick := c.budget.usual, tick != c.noted && c.isCurrent(tick, now)
	if forTick {
		due = c.budget.tick
	} else if c.failed || catalog != c.passes.Catalog {
		due = c.budget.changed
	}
	if began.Before(due) {
		return nil
	}
	if catalog != c.passes.Catalog {
		c.passes = read.NewPasses(catalog)
	}
	counts, worked, err := c.reader.Pass(ctx, c.passes, now)
	c.worked.Add(int64(worked.All))
	c.budget, c.failed = c.budget.after(began, worked.Busiest), err != nil
	if c.failed {
		return err
	}
	c.latest.Store(c.latest.Load().with(now, counts))
	if forTick {
		if _, err := c.shard.Group.Apply(ctx, fsm.AppendNote(nil, tick, saved.Note(now, counts))); err != nil {
			return err
		}
		c.noted = tick
	}
	return nil
}

// isCurrent reports whether counts that are taken now can stand for a tick.
func (c *counter) isCurrent(tick, now int64) bool {
	schedule := c.shard.Schedule()
	return schedule != nil && tick <= now && now-tick <= saved.LateSecondsMax && now < schedule.Next(time.Unix(tick, 0)).Unix()
}
