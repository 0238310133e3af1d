package writer

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/batch"
)

// Stripes is the number of transactions among which neighbouring rows are divided. A page has room to renew a ninth of its
// rows in place, and regains that room with the commit.
const Stripes = 12

const (
	// sqlByKey keeps PostgreSQL from scanning a table of up to millions of rows for each few hundred puts.
	sqlByKey = `SELECT set_config(name, 'off', true) FROM unnest('{enable_hashjoin, enable_mergejoin, enable_seqscan, jit}'::text[]) AS name`

	// sqlRenewals joins the puts with the rows that they renew, and that last beyond $4. The odd comparison keeps it to the primary key.
	sqlRenewals = `(SELECT id, segment, to_timestamp(expiry), ordinal FROM unnest($1::text[], $2::text[], $3::bigint[]) WITH ORDINALITY AS k (id, segment, expiry, ordinal))
    AS excluded (id, segment, expired_segment, ordinal)
WHERE u.id = excluded.id AND (u.id, u.segment) >= (excluded.id, excluded.segment) AND (u.id, u.segment) <= (excluded.id, excluded.segment)
  AND u.expired_segment > to_timestamp($4::bigint) AND u.expired_segment < excluded.expired_segment`

	sqlAreNeighbours = `SELECT count(*) > cardinality($1::text[]) / 2
    AND count(*) > cardinality($1::text[]) / 32 * count(DISTINCT (u.ctid::text::point)[0]) FROM users AS u, ` + sqlRenewals
)

func (w *Writer) sampleRows() int { return w.node.PieceRows / 8 }

// renewsPages reports whether a sample of the puts renews rows that lie side by side, as when a list is imported again. A
// job's flushes are left alone: its worker has its own stripes, and no job may touch a user whose erasure has overtaken it.
func (w *Writer) renewsPages(ctx context.Context, flushes []*Flush) (yes bool) {
	puts := flushes[0].Effect.Puts
	isLarge := puts.Len() >= 2*w.sampleRows() && puts.Len()*len(flushes) >= Stripes*w.sampleRows()
	if !isLarge || puts.Exact || flushes[0].Unless != nil || !w.renewals.Allows() {
		return false
	}
	sample := puts.Part(puts.Len()/2, puts.Len()/2+w.sampleRows())
	_ = w.node.DB.Brief(ctx, pgurl.Tx{}, func(ctx context.Context, tx pgx.Tx) error { // the flush will meet any lasting error
		if _, err := tx.Exec(ctx, sqlByKey); err != nil {
			return err
		}
		return tx.QueryRow(ctx, sqlAreNeighbours, sample.IDs, sample.Segments, sample.Expiries, w.node.Feed.Facts().Now).Scan(&yes)
	})
	return yes
}

// renew takes the renewals out of the next flushes, and does them in transactions that leave the index of the cursor
// alone. It changes only rows that have not expired, which gives no event, alters no list, and does no harm if it is
// done again.
//
// One stripe of every flush is written at a time, because a page regains its room only when all older transactions have ended.
func (w *Writer) renew(ctx context.Context, flushes []*Flush) {
	renewals := make([]*renewal, len(flushes))
	for i, f := range flushes {
		renewals[i] = newRenewal(f)
	}
	for stripe := range Stripes {
		tasks := make([]task, len(renewals))
		for i, r := range renewals {
			tasks[i].flush = Flush{To: w.Cursor.Position(), recurring: flushes[i].recurring}
			tasks[i].early = func(ctx context.Context, t *transaction) error { return r.write(ctx, t, stripe) }
		}
		if _, err := w.overlap(ctx, tasks); err != nil {
			if !errors.Is(err, ErrFenced) {
				w.renewals.Failed()
			}
			return // the flushes find out why
		}
		if len(flushes) > 1 {
			w.node.Took(RenewedInSlices)
		}
	}
	w.renewals.Succeeded()
	w.node.Took(Renewed)
	for i, r := range renewals {
		_, flushes[i].Effect.Puts = r.puts.Partition(func(put int) bool { return r.done[put] })
	}
}

// renewal is the puts of one flush.
type renewal struct {
	puts    batch.Rows
	stripes [Stripes][]int // the indexes of the puts that may go ahead of the flush
	done    []bool
}

func newRenewal(f *Flush) *renewal {
	removed := make(map[string]bool) // the flush deletes before it puts
	for _, id := range slices.Concat(f.Effect.Erases.IDs, f.Effect.Deletes.IDs) {
		removed[id] = true
	}
	r := &renewal{puts: f.Effect.Puts, done: make([]bool, f.Effect.Puts.Len())}
	for i, id := range r.puts.IDs {
		if !removed[id] && !f.late[r.puts.Key(i)] {
			r.stripes[i%Stripes] = append(r.stripes[i%Stripes], i)
		}
	}
	return r
}

func (r *renewal) write(ctx context.Context, t *transaction, stripe int) error {
	var rows batch.Rows
	for _, i := range r.stripes[stripe] {
		rows.Add(fsm.OpPut, r.puts.IDs[i], r.puts.Segments[i], r.puts.Expiries[i])
	}
	var ordinals []int32
	t.pending.Queue(sqlByKey)
	update := t.pending.Queue(t.w.puts().renew, rows.IDs, rows.Segments, rows.Expiries, t.w.node.Feed.Facts().Now)
	update.QueryRow(func(row pgx.Row) error { return row.Scan(&ordinals) })
	if err := t.send(ctx); err != nil {
		return err
	}
	for _, ordinal := range ordinals {
		r.done[r.stripes[stripe][ordinal-1]] = true
	}
	return nil
}
