package writer

import (
	"context"

	"github.com/jackc/pgx/v5"

	"headcount/pgsink/internal/batch"
)

// An upsert is the slowest way to write a put, and an import often needs none: all of its rows are new, or it has run before.
// A sample of the puts tells.

const (
	// sqlStoredExpiry gives the expiry of the row of the put k. The odd comparison keeps it to the primary key.
	sqlStoredExpiry = `
(SELECT expired_segment FROM users AS u WHERE u.id = k.id AND (u.id, u.segment) >= (k.id, k.segment) AND (u.id, u.segment) <= (k.id, k.segment))`

	// sqlCompare returns whether a put has a row, and the ordinals of the puts that would change nothing, from 1.
	sqlCompare = `
SELECT count(stored) > 0, array_agg(ordinal::integer) FILTER (WHERE stored >= to_timestamp(expiry))
FROM (SELECT ordinal, expiry, ` + sqlStoredExpiry + ` AS stored
    FROM unnest($1::text[], $2::text[], $3::bigint[]) WITH ORDINALITY AS k (id, segment, expiry, ordinal) OFFSET 0) AS found`
)

// addManyPuts inserts the puts if all are new, or drops those that would change nothing. It returns the puts that need an upsert.
func (t *transaction) addManyPuts(ctx context.Context, puts batch.Rows) (left batch.Rows, _ error) {
	mayInsert, mayDrop := t.w.inserts.Allows(), !puts.Exact
	if !mayInsert && !mayDrop {
		return puts, nil
	}
	t.pending.Queue(`SAVEPOINT attempt`)
	if err := t.send(ctx); err != nil { // by itself, because preparing the next statement takes a lock
		return puts, err
	}
	t.pending.Queue(sqlByKey)
	sample := t.w.sampleOf(puts)
	found, err := t.compare(ctx, sample)
	if err == nil && mayDrop && len(found.needless) > sample.Len()/2 {
		puts, err = t.withoutNeedless(ctx, puts)
	}
	t.pending.Queue(`ROLLBACK TO SAVEPOINT attempt`) // drops the lock of the reads, which [sqlTriggersUseTables] would take for a trigger's
	if err != nil || found.anyExists || !mayInsert {
		return puts, err
	}
	return t.tryInsert(ctx, puts)
}

func (w *Writer) sampleRows() int { return w.node.PieceRows / 8 }

// sampleOf returns puts that are spread evenly over all.
func (w *Writer) sampleOf(puts batch.Rows) (sample batch.Rows) {
	for i := range w.sampleRows() {
		at := i * puts.Len() / w.sampleRows()
		sample.Add(puts.Op, puts.IDs[at], puts.Segments[at], puts.Expiries[at])
	}
	return sample
}

// comparison is the result of [sqlCompare].
type comparison struct {
	anyExists bool
	needless  []int32
}

func (t *transaction) compare(ctx context.Context, puts batch.Rows) (c comparison, _ error) {
	t.pending.Queue(sqlCompare, puts.IDs, puts.Segments, puts.Expiries).QueryRow(func(row pgx.Row) error {
		return row.Scan(&c.anyExists, &c.needless)
	})
	err := t.send(ctx)
	return c, err
}

// withoutNeedless leaves out the puts whose rows last as long already. An upsert would lock each of those rows, and so write its page.
// If the operator has a trigger, it leaves out none, because the trigger may change a put, or a row that was read.
func (t *transaction) withoutNeedless(ctx context.Context, puts batch.Rows) (batch.Rows, error) {
	var hasTriggers bool
	t.pending.Queue(`SELECT ` + sqlHasTriggers).QueryRow(func(row pgx.Row) error { return row.Scan(&hasTriggers) })
	if err := t.send(ctx); err != nil || hasTriggers {
		return puts, err
	}
	needless, before := make([]bool, puts.Len()), 0
	for piece := range puts.Pieces(t.w.pieceRows()) {
		found, err := t.compare(ctx, piece)
		if err != nil {
			return puts, err
		}
		for _, ordinal := range found.needless {
			needless[before+int(ordinal)-1] = true
		}
		before += piece.Len()
	}
	t.w.node.Took(Skipped)
	_, needed := puts.Partition(func(i int) bool { return needless[i] })
	return needed, nil
}
