package writer

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/pgurl"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
)

// Stripes is how many transactions share neighbouring rows. A page has room to renew a ninth of its rows in place, and
// gets that back with the commit.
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

// renewsPages reports whether a sample of the puts renews rows that lie side by side, as those of a list do that is imported again.
func (w *Writer) renewsPages(ctx context.Context, puts batch.Rows) (yes bool) {
	if puts.Len() < Stripes*w.sampleRows() || !w.renewals.Allows() {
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

// renew does the renewals among the puts of the next flush in several transactions that leave the index of the cursor
// alone, and returns the other puts. It changes only rows that have not expired, which gives no event, alters no list,
// and does no harm if it is done again.
func (w *Writer) renew(ctx context.Context, e batch.Effect) batch.Rows {
	removed := make(map[string]bool) // the flush deletes before it puts
	for _, id := range slices.Concat(e.Erases.IDs, e.Deletes.IDs) {
		removed[id] = true
	}
	done := make([]bool, e.Puts.Len())
	for first := range Stripes {
		var stripe batch.Rows
		var indexes []int
		for i := first; i < e.Puts.Len(); i += Stripes {
			if !removed[e.Puts.IDs[i]] {
				stripe.Add(fsm.OpPut, e.Puts.IDs[i], e.Puts.Segments[i], e.Puts.Expiries[i])
				indexes = append(indexes, i)
			}
		}
		var ordinals []int32
		update := database.SQL(w.puts().renew, stripe.IDs, stripe.Segments, stripe.Expiries, w.node.Feed.Facts().Now)
		f := Flush{To: w.Cursor.Position(), Finally: update, result: &ordinals}
		err := w.transact(ctx, func(t *transaction) error {
			t.pending.Queue(sqlByKey)
			return t.commit(ctx, f, t.addRows)
		})
		if err != nil {
			if !errors.Is(err, ErrFenced) {
				w.renewals.Failed()
			}
			return e.Puts // the flush finds out why
		}
		for _, ordinal := range ordinals {
			done[indexes[ordinal-1]] = true
		}
	}
	w.renewals.Succeeded()
	w.node.Took(Renewed)
	_, others := e.Puts.Partition(func(i int) bool { return done[i] })
	return others
}
