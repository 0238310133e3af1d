package pgsink

import (
	"context"

	"github.com/jackc/pgx/v5"
)

const (
	sqlAnyExists = `
SELECT EXISTS (SELECT FROM unnest($1::text[], $2::text[]) AS k (id, segment) JOIN users USING (id, segment))`

	sampleRows = 256
)

// tryInsert writes puts that are all new, as those of a first import are, and reports whether they were. An upsert
// searches the index twice and confirms each row in the WAL, which a plain INSERT spares. But that fails as a
// whole if one row exists. So it is tried only if none of a sample does, and not for a while after it has failed.
func (p *pipeline) tryInsert(ctx context.Context, puts rows) (bool, error) {
	if puts.len() < pieceRows || !p.inserts.isDue() {
		return false, nil
	}
	p.batch.Queue(`SAVEPOINT attempt`)
	if err := p.send(ctx); err != nil {
		return false, err
	}
	if exists, err := p.anyExists(ctx, puts); exists || err != nil {
		return false, err
	}
	for piece := range puts.pieces(p.rowsMax) {
		p.batch.Queue(p.sink.schema.puts().insert, piece.ids, piece.segments, piece.expiries)
		switch err := p.send(ctx); {
		case isDuplicate(err):
			p.inserts.failed()
			return false, p.sink.roundTrip(ctx, func(ctx context.Context) error {
				_, err := p.conn.Exec(ctx, `ROLLBACK TO SAVEPOINT attempt`)
				return err
			})
		case err != nil:
			return false, err
		}
	}
	p.inserts.succeeded()
	return true, nil
}

// anyExists looks up a sample of the rows.
func (p *pipeline) anyExists(ctx context.Context, r rows) (exists bool, err error) {
	ids, segments := make([]string, sampleRows), make([]string, sampleRows)
	for i := range ids {
		at := i * r.len() / sampleRows
		ids[i], segments[i] = r.ids[at], r.segments[at]
	}
	err = p.sink.roundTrip(ctx, func(ctx context.Context) error {
		// Not prepared: a plan that was made while the table was small would scan it.
		return p.conn.QueryRow(ctx, sqlAnyExists, pgx.QueryExecModeExec, ids, segments).Scan(&exists)
	})
	return exists, err
}
