package feed

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/wait"
)

const (
	pieceRows  = 2_000 // of one transaction, for which flushes may wait
	choreEvery = time.Second
	idleEvery  = time.Minute // while the feed has never been used
	lateAfter  = 2 * time.Minute

	// horizonMargin, in seconds, lets the writes arrive that have their time already. It spares them a fence.
	horizonMargin = 2
	daysKept      = 90
)

// keeper does what no write causes. One node runs it, but a second does no harm.
type keeper struct {
	*Feed
	chores  []*chore
	expired atomic.Int64 // the horizon up to which all timers are checked; 0: unknown

	looked, trimmed time.Time // each belongs to one chore
}

// chore is done again and again, beside the others.
type chore struct {
	name string
	do   func(context.Context) error

	mu   sync.Mutex
	done time.Time // when it last succeeded
	err  error
}

// Keep follows the watches, seeds them, reports expiries and deletes what is old, until ctx ends.
func (f *Feed) Keep(ctx context.Context) {
	k := &keeper{Feed: f}
	k.chores = []*chore{
		{name: "following the watches", do: k.follow},
		{name: "reporting expiries", do: k.expire},
		{name: "deleting old events and erased IDs", do: k.tidy},
		{name: "registering the members of a new watch, whose expiries wait for that,", do: k.seed},
	}
	var running sync.WaitGroup
	for i, c := range k.chores {
		c.done = time.Now()
		running.Go(func() {
			for ; ctx.Err() == nil; wait.Pause(ctx, choreEvery) {
				var err error
				if i == 0 || k.inUse.Load() {
					err = c.do(ctx)
				}
				c.mu.Lock()
				if c.err = err; err == nil {
					c.done = time.Now()
				}
				c.mu.Unlock()
			}
		})
	}
	f.keeper.Store(k)
	running.Wait()
	f.keeper.CompareAndSwap(k, nil)
}

// Trouble says what is overdue, if this node keeps the feed.
func (f *Feed) Trouble() string {
	k := f.keeper.Load()
	if k == nil {
		return ""
	}
	facts := f.Cluster.Facts()
	if len(facts.Watches) == 0 && !k.inUse.Load() {
		return ""
	}
	for _, c := range k.chores {
		c.mu.Lock()
		late, err := time.Since(c.done).Round(time.Second), c.err
		c.mu.Unlock()
		switch {
		case late > lateAfter && err != nil:
			return fmt.Sprintf("%s has failed for %s: %v", c.name, late, err)
		case late > lateAfter:
			return fmt.Sprintf("%s has taken %s so far", c.name, late)
		}
	}
	expired := k.expired.Load()
	if late := time.Duration(facts.Now-expired) * time.Second; expired > 0 && late > lateAfter {
		return fmt.Sprintf("events wait for the copy to PostgreSQL, which is %s behind", late)
	}
	return ""
}

func (k *keeper) follow(ctx context.Context) error {
	want := k.Cluster.Facts().Watches
	if len(want) == 0 && !k.inUse.Load() && time.Since(k.looked) < idleEvery {
		return nil
	}
	k.looked = time.Now()
	var have Watches
	err := k.transact(ctx, snapshot, func(ctx context.Context, tx pgx.Tx) (err error) {
		have, err = ReadWatches(ctx, tx)
		return err
	})
	if err != nil {
		return err
	}
	if k.inUse.Store(have.Revision != 0); len(have.numbers) == len(want) && !k.Lacks(have) {
		return nil
	}
	return k.Align(ctx)
}

// The horizon goes back only from a future that the cluster has left by a restore.
const sqlHorizon = `UPDATE headcount_feed SET horizon = $1 WHERE horizon < $1 OR horizon > $2::bigint + 600`

func (k *keeper) expire(ctx context.Context) error {
	facts := k.Cluster.Facts() // before the outboxes are asked, so they have all that was acknowledged by then
	if len(facts.Watches) == 0 {
		k.expired.Store(0)
		return nil
	}
	if !facts.Certain {
		return errors.New("the cluster's time is in doubt")
	}
	var horizon int64
	err := k.transact(ctx, writing, func(ctx context.Context, tx pgx.Tx) error {
		oldest, err := k.oldest(ctx, tx)
		if err != nil {
			return err
		}
		horizon = min(oldest, facts.Now-horizonMargin)
		var b pgx.Batch
		b.Queue(sqlHorizon, horizon, facts.Now)
		return commit(ctx, tx, &b)
	})
	if err == nil {
		err = k.repeat(ctx, `SELECT headcount_expire($1) = $1`)
	}
	if err == nil {
		k.expired.Store(horizon)
	}
	return err
}

// repeat runs a statement, whose first argument is pieceRows, for as long as it returns true.
func (k *keeper) repeat(ctx context.Context, sql string, arguments ...any) error {
	for {
		if more, err := k.do(ctx, sql, append([]any{pieceRows}, arguments...)...); err != nil || !more {
			return err
		}
	}
}

const (
	sqlPurge = `
WITH erasures AS MATERIALIZED (
    SELECT number, id, segment FROM headcount_changes
    WHERE what = 'erased' AND id IS NOT NULL AND stamp < headcount_stamp(0) - $2::bigint ORDER BY stamp, number LIMIT $1
), purged AS (
    UPDATE headcount_changes SET id = NULL WHERE number = ANY (ARRAY(
        SELECT c.number FROM erasures AS e, LATERAL (SELECT * FROM headcount_changes WHERE id = e.id OFFSET 0) AS c
        WHERE c.segment = e.segment AND c.number <= e.number))
    RETURNING number
), noted AS (
    UPDATE headcount_feed SET purged = (SELECT max(number) FROM purged) WHERE purged < (SELECT max(number) FROM purged)
)
SELECT EXISTS (TABLE erasures)`

	sqlTrim = `
WITH old AS (
    DELETE FROM headcount_changes
    WHERE number < (SELECT min(number) FROM headcount_changes) + $1::bigint
      AND (stamp < headcount_stamp(0) - $2::bigint OR number <= (SELECT tail FROM headcount_feed))
    RETURNING number, stamp
), noted AS (
    UPDATE headcount_feed SET tail = number, tail_stamp = stamp, tail_is_gap = false
    FROM (TABLE old ORDER BY number DESC LIMIT 1) AS last WHERE tail < number
)
SELECT EXISTS (TABLE old)`

	sqlTrimDays = `
WITH old AS (DELETE FROM headcount_change_days WHERE at <= (SELECT horizon FROM headcount_feed) - $1::bigint * 86400) SELECT true`
)

func (k *keeper) tidy(ctx context.Context) error {
	deadline := time.Duration(k.Cluster.Facts().PurgeWithin) * time.Second
	if err := k.repeat(ctx, sqlPurge, (deadline - min(deadline/2, time.Hour)).Microseconds()); err != nil {
		return err
	}
	if time.Since(k.trimmed) < min(k.o.Keep/10, 10*time.Minute) { // seldom, so that a reader gets away from the oldest event
		return nil
	}
	if err := k.repeat(ctx, sqlTrim, k.o.Keep.Microseconds()); err != nil {
		return err
	}
	k.trimmed = time.Now()
	_, err := k.do(ctx, sqlTrimDays, daysKept)
	return err
}
