package writer

import (
	"context"

	"github.com/jackc/pgx/v5"

	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
)

const sqlAnyExists = `
SELECT EXISTS (SELECT FROM unnest($1::text[], $2::text[]) AS k (id, segment) JOIN users USING (id, segment))`

// tryInsert writes puts that are all new, as the puts of a first import are, and reports whether they were. An upsert searches
// the index twice and confirms each row in the WAL, which a plain INSERT spares. But that fails as a whole if one row exists.
// So it is tried only if none of a sample does, and not for a while after it has failed.
func (t *transaction) tryInsert(ctx context.Context, puts batch.Rows) (bool, error) {
	if puts.Len() < t.w.node.PieceRows || !t.w.inserts.Allows() {
		return false, nil
	}
	t.pending.Queue(`SAVEPOINT attempt`)
	if err := t.send(ctx); err != nil {
		return false, err
	}
	exists, err := t.anyExists(ctx, puts)
	t.pending.Queue(`ROLLBACK TO SAVEPOINT attempt`) // drops the sample's lock, which [sqlTriggersUseTables] would take for a trigger's
	if exists || err != nil {
		return false, err
	}
	for piece := range puts.Pieces(t.w.pieceRows()) {
		t.pending.Queue(t.w.puts().insert, piece.IDs, piece.Segments, piece.Expiries)
		switch err := t.send(ctx); {
		case database.IsDuplicate(err):
			t.w.inserts.Failed()
			return false, t.undo(ctx)
		case err != nil:
			return false, err
		}
	}
	t.w.inserts.Succeeded()
	t.w.node.Took(Inserted)
	return true, nil
}

// anyExists looks up a sample of the rows.
func (t *transaction) anyExists(ctx context.Context, r batch.Rows) (exists bool, err error) {
	sampleRows := t.w.sampleRows()
	ids, segments := make([]string, sampleRows), make([]string, sampleRows)
	for i := range ids {
		at := i * r.Len() / sampleRows
		ids[i], segments[i] = r.IDs[at], r.Segments[at]
	}
	err = t.w.node.DB.RoundTrip(ctx, func(ctx context.Context) error {
		// Not prepared: a plan that was made while the table was small would scan it.
		return t.conn.QueryRow(ctx, sqlAnyExists, pgx.QueryExecModeExec, ids, segments).Scan(&exists)
	})
	return exists, err
}
