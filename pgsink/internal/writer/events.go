package writer

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"headcount/pg/feed"
	"headcount/pg/pgurl"
)

// Watches returns the watched segments as of [Writer.Refresh].
func (w *Writer) Watches() feed.Watches { return w.Cursor.watches }

// readWatches first gives a database that was set back the watches that it lacks, so that the writes with which it is
// refilled give their events.
func (w *Writer) readWatches(ctx context.Context) error {
	read := func(ctx context.Context, tx pgx.Tx) (err error) {
		w.Cursor.watches, err = feed.ReadWatches(ctx, tx)
		return err
	}
	err := w.node.DB.Brief(ctx, pgurl.Tx{Snapshot: true}, read)
	if err == nil && w.node.Feed.Lacks(w.Watches()) {
		if err := w.node.Feed.Align(ctx); err != nil {
			return fmt.Errorf("register a newly watched segment in PostgreSQL (if this lasts, run headcount migrate up as the tables' owner, or headcount unwatch): %w", err)
		}
		err = w.node.DB.Brief(ctx, pgurl.Tx{Snapshot: true}, read)
	}
	if err != nil {
		return fmt.Errorf("learn which segments are watched: %w", err)
	}
	return nil
}

// findEvents turns the steps of the next flushes into their events.
func (w *Writer) findEvents(ctx context.Context, flushes []*Flush) error {
	if w.node.Feed.Lacks(w.Watches()) { // a database that was set back to before that watch would not fence the flush
		return ErrFenced
	}
	var steps []feed.Step
	for _, f := range flushes {
		steps = append(steps, f.Steps...)
	}
	if len(steps) == 0 {
		return nil
	}
	replay, err := w.beginReplay(ctx, steps, min(len(flushes), w.Connections()))
	if err != nil {
		w.resize(0, err)
		return fmt.Errorf("read the members of watched segments: %w", err)
	}
	for _, f := range flushes {
		if len(f.Steps) > 0 {
			f.events = replay.Record(f.Steps, w.node.Feed.Facts().Now)
		}
	}
	return nil
}

// beginReplay reads what the steps depend on, in parts that each take a connection.
func (w *Writer) beginReplay(ctx context.Context, steps []feed.Step, parts int) (replay *feed.Replay, _ error) {
	reading, ctx := errgroup.WithContext(ctx)
	start := func(read func(context.Context, pgx.Tx) error) {
		reading.Go(func() error {
			return w.Cursor.Read(ctx, func(tx pgx.Tx) error {
				return w.node.DB.RoundTrip(ctx, func(ctx context.Context) error { return read(ctx, tx) })
			})
		})
	}
	start(func(ctx context.Context, tx pgx.Tx) (err error) {
		replay, err = w.Watches().Begin(ctx, tx, steps)
		if err != nil {
			return err
		}
		for part := 1; part < parts; part++ {
			start(func(ctx context.Context, tx pgx.Tx) error { return replay.Read(ctx, tx, part, parts) })
		}
		return replay.Read(ctx, tx, 0, parts)
	})
	err := reading.Wait()
	return replay, err
}

func (t *transaction) queueEvents(f Flush) {
	switch {
	case f.events != nil:
		f.events.Queue(t.pending, t.w.node.Feed.Facts().Stamp)
	case f.FeedSQL != "" && t.w.Watches().Revision != 0:
		t.pending.Queue(feed.SQLRaise, t.w.node.Feed.Facts().Stamp)
		t.pending.Queue(f.FeedSQL)
	}
}
