package pgsink

import (
	"context"
	"fmt"

	"headcount/internal/feed"
	"headcount/internal/pglayout"
)

type place = pglayout.Cursor

// sqlCursor creates a stream's cursor, or reads it. Either way it locks the row, and so
// waits for the outcome of a transaction that is about to move it: a COMMIT of ours that
// got no answer, or a flush of a leader before us.
const sqlCursor = `
INSERT INTO headcount_cursor AS c (incarnation, shard, index) VALUES ($1, $2, $3)` + sqlOrRead

const (
	sqlCursorAside = `INSERT INTO headcount_cursor AS c (incarnation, shard, index, aside) VALUES ($1, $2, $3, $4::text::jsonb)` + sqlOrRead
	sqlOrRead      = ` ON CONFLICT (incarnation, shard) DO UPDATE SET index = c.index RETURNING index`
)

// recoverCursor finds out where PostgreSQL stands and returns the cursor from which to go on. Only
// PostgreSQL itself knows: it is asked at the start and after every failure.
func (r *run) recoverCursor(ctx context.Context) (cursor place, err error) {
	if err := r.sink.ensureSchema(ctx); err != nil {
		return 0, err
	}
	// Read before the cursor: another leader may flush and acknowledge in between, and its
	// acknowledgement must not be compared with an older cursor.
	acked, dropped := r.outbox.Acked(), r.outbox.Dropped()
	if cursor, err = r.readCursor(ctx); err != nil {
		return 0, err
	}
	if err := r.readWatches(ctx); err != nil {
		return 0, err
	}
	if cursor == 0 && acked == 0 && r.stream.Shard == 0 && len(r.forks) == 0 {
		if err := r.lookForOthers(ctx); err != nil {
			return 0, err
		}
	}
	resync, err := r.lostResync(ctx)
	if resync > 0 {
		err = r.noteGap(ctx, cursor, cursor, resync, sqlNoteGapAndResync)
	}
	if err != nil {
		return 0, err
	}
	aside, _, err := r.readAside(ctx, cursor)
	if err == nil {
		err = r.lookForDrafts(ctx)
	}
	if err != nil {
		return 0, err
	}
	if aside.Through > acked {
		if cursor, err = r.recoverAhead(ctx, cursor, aside, acked); err != nil || cursor.Index() >= acked {
			return cursor, err
		}
	}
	r.shared = false // whoever else moved the cursor has gone back
	if cursor.Index() == acked {
		return cursor, nil
	}
	// PostgreSQL was set back. What is still in the outbox goes there again.
	if cursor.Index() < dropped {
		if err := r.noteGap(ctx, cursor, place(dropped), dropped, pglayout.SQLNoteGap); err != nil {
			return 0, err
		}
		cursor = place(dropped)
	}
	if cursor.Index() < acked {
		r.sink.stats.refill(r.stream, acked)
		r.logger.Warn("PostgreSQL was set back: it gets again what the outbox has kept", "from", cursor.Index(), "to", acked)
	}
	return cursor, nil
}

// lookForOthers warns a cluster that copies here for the first time of another one's rows.
func (r *run) lookForOthers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.sink.roundTripMax())
	defer cancel()
	var others int
	const sql = `SELECT count(DISTINCT incarnation) FROM headcount_cursor WHERE incarnation <> $1`
	if err := r.sink.queryRow(ctx, sql, r.stream.Incarnation).Scan(&others); err != nil {
		return fmt.Errorf("look for other clusters' cursors: %w", err)
	}
	if others > 0 {
		r.logger.Warn("this database has the rows of another cluster, which this one does not count: "+
			"run headcount resync, or empty the table users; see docs/POSTGRES.md", "clusters", others)
	}
	return nil
}

// errSetBackAgain: this cluster by itself is hardly the cause.
var errSetBackAgain = fmt.Errorf("%w: PostgreSQL's cursor is ahead of the shard's log once more: another cluster of the same incarnation, "+
	"such as one on copies of these disks, writes to this database, or it failed over to a standby that lags; see docs/POSTGRES.md", errOutbox)

// recoverAhead handles a cursor that is ahead of what was acknowledged. Mostly, this leader
// or one before it could not acknowledge its last flushes. But if the cursor is beyond
// everything that they can have flushed, the log was set back: its entries up to the cursor,
// present or future, are not those that PostgreSQL has. Then the cursor goes back to what
// the log says is in PostgreSQL, and no further: the window may hold deletions of what only
// PostgreSQL still has.
func (r *run) recoverAhead(ctx context.Context, cursor place, aside pglayout.Aside, acked uint64) (place, error) {
	// Asked after the cursor was read: so a leader that has been deposed without knowing it
	// gets an error, and does not take the next leader's cursor for one beyond the log.
	reach, err := r.outbox.Reach(ctx)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %w", errOutbox, err)
	case aside.Through <= reach && !r.shared:
		return cursor, nil
	case r.tookBack:
		r.shared = true // also when the log has grown beyond the cursor
		return 0, errSetBackAgain
	}
	r.reportAhead(Gap{From: reach, To: aside.Through})
	back := flush{from: cursor, to: place(acked)}
	if aside = aside.Until(reach); len(aside.Jobs) > 0 && aside.Cursor().Index() >= acked { // a replacement must not be done twice
		back.to, back.aside = aside.Cursor(), r.storing(aside)
	}
	if _, err := r.sink.write(ctx, r.own(back)); err != nil {
		return 0, fmt.Errorf("take the cursor back: %w", err)
	}
	r.tookBack = true
	return back.to, nil
}

func (r *run) reportAhead(ahead Gap) {
	if ahead != r.ahead {
		r.ahead = ahead
		r.sink.stats.ahead(r.stream, ahead)
		r.logger.Error("the cluster lacks writes that PostgreSQL has: the nodes of this shard were restored to an earlier state. "+
			"What PostgreSQL alone has does not count until headcount resync has run; see docs/RECOVERY.md",
			"from", ahead.From, "to", ahead.To)
	}
}

func (r *run) readCursor(ctx context.Context) (place, error) {
	if err := r.awaitParents(ctx); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, r.sink.roundTripMax())
	defer cancel()
	first, aside, err := r.inheritCursor(ctx)
	if err != nil {
		return 0, err
	}
	var index int64
	sql, arguments := sqlCursor, []any{r.stream.Incarnation, int32(r.stream.Shard), int64(first)}
	if aside != nil {
		sql, arguments = sqlCursorAside, append(arguments, aside)
	}
	if err := r.sink.queryRow(ctx, sql, arguments...).Scan(&index); err != nil {
		return 0, fmt.Errorf("read the cursor: %w", err)
	}
	return place(index), nil
}

// noteGap records that PostgreSQL lacks writes up to the index lost, which no outbox has, and moves the cursor.
// Nothing here can restore them, so the gap is reported, and before the cursor
// moves: if the answer to the COMMIT is lost, this node does not find the gap again.
// The database itself keeps a note, so that a resync does not trust it.
func (r *run) noteGap(ctx context.Context, from, to place, lost uint64, sqlNote string) error {
	if gap := (Gap{From: min(from.Index(), lost), To: lost}); gap != r.gap {
		r.gap = gap
		r.sink.stats.gap(r.stream, gap)
		r.logger.Error("PostgreSQL lacks memberships: it was restored from an older backup, is a new database, or the copy began after the first writes. "+
			"What was written between these indexes is missing there until it is written again",
			"from", gap.From, "to", gap.To)
	}
	note := statement{sqlNote, []any{r.stream.Incarnation, int32(r.stream.Shard), int64(lost)}}
	f := r.own(flush{from: from, to: to, finally: note})
	if f.watches != 0 {
		f.events.sql = feed.SQLGap
	}
	if _, err := r.sink.write(ctx, f); err != nil {
		return fmt.Errorf("note a gap: %w", err)
	}
	r.sink.stats.gapNoted(r.stream)
	return nil
}
