package writer

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/fsm"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/drafts"
)

// transaction takes one round trip for each piece of its rows, so a small flush takes one in all. If this node is
// suspended in the middle, PostgreSQL is most likely waiting for the next piece, and idle_in_transaction_session_timeout
// frees the cursor for the next leader. A long pipeline that stops half-sent would have no time limit.
type transaction struct {
	w       *Writer
	conn    *pgxpool.Conn
	pending *pgx.Batch // not sent yet
	rows    int        // in pending
	refused []refusedRow
	began   time.Time

	committed func() // of [Cursor.queueAdvance]; nil before the fence
}

// transact calls do with a new transaction, which is rolled back unless do commits it.
func (w *Writer) transact(ctx context.Context, do func(*transaction) error) error {
	t := &transaction{w: w, pending: &pgx.Batch{}}
	err := w.node.DB.RoundTrip(ctx, func(ctx context.Context) (err error) { // it may ping an idle connection
		t.conn, err = w.node.DB.Acquire(ctx)
		return err
	})
	if err != nil {
		return err
	}
	defer t.conn.Release() // the pool closes a connection that is still in a transaction
	t.began = time.Now()
	w.node.DB.Queue(t.pending)
	err = do(t)
	if database.HasState(err, stateFenced) {
		return ErrFenced
	}
	return err
}

// commit does all parts of a flush. The fence comes first, so that a fenced flush touches no row, and the events last,
// because they lock the feed.
func (t *transaction) commit(ctx context.Context, f Flush, addRows func(context.Context, batch.Effect) error) error {
	t.queueFence(f.To)
	if f.Unless != nil {
		if err := t.readNotes(ctx, f.Unless, f); err != nil {
			return err
		}
	}
	if err := addRows(ctx, f.Effect); err != nil {
		return err
	}
	if err := t.addChunks(ctx, f.Effect.Chunks); err != nil {
		return err
	}
	t.queueLifts(f.Effect.Lifts)
	t.queueSuppressions(f.Effect.Suppressions)
	t.queueReceipts(f.Changes)
	t.queueNote(f.Note)
	t.queue(f.Finally)
	t.queueQuarantine(f.Entry)
	pgurl.QueueGuard(t.pending, pglayout.SQLRecheckPolicies)
	t.queueEvents(f)
	t.pending.Queue(`COMMIT`) // not reached after an error
	if err := t.send(ctx); err != nil {
		return err
	}
	t.committed()
	if len(t.refused) > 0 {
		t.w.shard.Logger.Warn("PostgreSQL refuses rows, so those rows were put in the table quarantine", "rows", len(t.refused), "sqlstate", t.refused[0].reason.Code)
	}
	t.w.shard.Committed(f, len(t.refused), time.Since(t.began))
	return nil
}

// queueFence moves the cursor, unless the transaction has done so.
func (t *transaction) queueFence(to Position) {
	if t.committed == nil {
		t.committed = t.w.Cursor.queueAdvance(t.pending, to)
	}
}

func (t *transaction) queue(s database.Statement) {
	if s.SQL != "" {
		t.pending.Queue(s.SQL, s.Arguments...)
	}
}

// reserve makes room for rows in the pending round trip.
func (t *transaction) reserve(ctx context.Context, rows int) (err error) {
	if t.rows > 0 && t.rows+rows > t.w.pieceRows() {
		err = t.send(ctx)
	}
	t.rows += rows
	return err
}

func (t *transaction) send(ctx context.Context) error {
	b := t.pending
	t.pending, t.rows = &pgx.Batch{}, 0
	t.w.trips.Add(1)
	return t.w.node.DB.RoundTrip(ctx, func(ctx context.Context) error { return t.conn.SendBatch(ctx, b).Close() })
}

// undo goes back to the savepoint attempt. It takes a round trip of its own, since a failed transaction prepares nothing.
func (t *transaction) undo(ctx context.Context) error {
	return t.w.node.DB.RoundTrip(ctx, func(ctx context.Context) error {
		_, err := t.conn.Exec(ctx, `ROLLBACK TO SAVEPOINT attempt; RELEASE SAVEPOINT attempt`)
		return err
	})
}

// addRows writes to the table users. The last piece may stay pending.
func (t *transaction) addRows(ctx context.Context, e batch.Effect) error {
	for _, r := range e.InOrder() {
		if r.Op == fsm.OpPut { // they come last
			if done, err := t.tryInsert(ctx, r); done || err != nil {
				return err
			}
		}
		for piece := range r.Pieces(t.w.pieceRows()) {
			if err := t.addPiece(ctx, piece); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *transaction) addPiece(ctx context.Context, piece batch.Rows) error {
	if err := t.reserve(ctx, piece.Len()); err != nil {
		return err
	}
	if piece.Locations != nil {
		return t.deleteLocated(ctx, piece)
	}
	t.queue(cleanup(piece))
	t.queue(t.w.statement(piece))
	return nil
}

func (t *transaction) addChunks(ctx context.Context, chunks []batch.Chunk) error {
	if !t.w.HasDrafts() {
		return nil
	}
	for _, c := range chunks {
		for piece := range c.Rows.Pieces(t.w.node.PieceRows) {
			if err := t.reserve(ctx, piece.Len()); err != nil {
				return err
			}
			t.pending.Queue(drafts.SQLAppend, int32(t.w.shard.Number), c.Title, piece.IDs, piece.Expiries)
		}
	}
	return nil
}
