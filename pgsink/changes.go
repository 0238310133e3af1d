package pgsink

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/pgurl"
)

// Feed returns the feed of changes that the Sink's flushes write. It is closed with the Sink.
func (s *Sink) Feed() *feed.Feed { return s.feed }

// readWatches learns which segments are watched. A database that was set back to before a watch first gets that again,
// so that the writes with which it is refilled give their events.
func (r *run) readWatches(ctx context.Context) error {
	read := func(ctx context.Context) error {
		return r.sink.pool.Transact(ctx, pgurl.Tx{Snapshot: true}, func(tx pgx.Tx) (err error) {
			r.watches, err = feed.ReadWatches(ctx, tx)
			return err
		})
	}
	err := r.sink.roundTrip(ctx, read)
	if err == nil && r.sink.feed.Lacks(r.watches) {
		if err := r.sink.feed.Align(ctx); err != nil {
			return fmt.Errorf("give PostgreSQL a watch that it lacks (if this lasts, run headcount migrate up as the tables' owner, or headcount unwatch): %w", err)
		}
		err = r.sink.roundTrip(ctx, read)
	}
	if err != nil {
		return fmt.Errorf("learn which segments are watched: %w", err)
	}
	return nil
}

var feedOps = [...]feed.Op{fsm.OpPut: feed.Put, fsm.OpDelete: feed.Remove, fsm.OpErase: feed.Erase}

// appendSteps adds what the feed must know of records, except of those that change whole segments.
func appendSteps(to []feed.Step, w feed.Watches, time int64, records ...fsm.Record) []feed.Step {
	if w.Revision == 0 {
		return to
	}
	for _, r := range records {
		if !r.Op.IsWholeSegment() {
			to = w.Append(to, feed.Step{Op: feedOps[r.Op], ID: text(r.ID), Segment: text(r.Segment), Time: time, Expiry: r.Expiry})
		}
	}
	return to
}

// events returns, for each of some flushes that follow the cursor, the statement that writes the events of its steps.
func (r *run) events(ctx context.Context, cursor place, flushes ...[]feed.Step) ([]statement, error) {
	statements, all := make([]statement, len(flushes)), slices.Concat(flushes...)
	if len(all) == 0 {
		return statements, nil
	}
	return statements, r.readAt(ctx, cursor, func(ctx context.Context, tx pgx.Tx) error {
		replay, err := r.watches.Begin(ctx, tx, all)
		for i, steps := range flushes {
			if err == nil && len(steps) > 0 {
				statements[i].sql, statements[i].arguments = replay.Record(steps, r.sink.feed.Facts().Now)
			}
		}
		return err
	})
}

func (r *run) readAt(ctx context.Context, cursor place, read func(context.Context, pgx.Tx) error) error {
	tx, err := r.beginListing(ctx, cursor)
	if err != nil {
		return err
	}
	defer pgurl.End(tx.Rollback)
	if err := r.sink.roundTrip(ctx, func(ctx context.Context) error { return read(ctx, tx) }); err != nil {
		r.shrinkIfSlow(err)
		return fmt.Errorf("read the members of watched segments: %w", err)
	}
	return nil
}
