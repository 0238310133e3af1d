package writer

import (
	"context"

	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
)

// tryInsert writes puts that are all new, as the puts of a first import are. An upsert searches the index twice and confirms
// each row in the WAL, which a plain INSERT spares. But that fails as a whole if one row exists: tryInsert then goes back to the
// savepoint attempt, which the caller has set, returns all puts, and is not to be called for a while.
func (t *transaction) tryInsert(ctx context.Context, puts batch.Rows) (left batch.Rows, _ error) {
	for piece := range puts.Pieces(t.w.pieceRows()) {
		t.pending.Queue(t.w.puts().insert, piece.IDs, piece.Segments, piece.Expiries)
		switch err := t.send(ctx); {
		case database.IsDuplicate(err):
			t.w.inserts.Failed()
			return puts, t.undo(ctx)
		case err != nil:
			return puts, err
		}
	}
	t.w.inserts.Succeeded()
	t.w.node.Took(Inserted)
	return batch.Rows{}, nil
}
