package pgsink

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/pgurl"
)

// deals is how many transactions share neighbouring rows. A page has room to renew a ninth of its rows in place, and
// gets that back with the commit.
const deals = 12

const (
	neighbourRowsMin = deals * sampleRows // of a flush that is looked at

	// sqlRenewals joins the puts with the rows that they renew, and that last beyond $4. The odd comparison keeps it to the primary key.
	sqlRenewals = `(SELECT id, segment, to_timestamp(expiry), place FROM unnest($1::text[], $2::text[], $3::bigint[]) WITH ORDINALITY AS k (id, segment, expiry, place))
    AS excluded (id, segment, expired_segment, place)
WHERE u.id = excluded.id AND (u.id, u.segment) >= (excluded.id, excluded.segment) AND (u.id, u.segment) <= (excluded.id, excluded.segment)
  AND u.expired_segment > to_timestamp($4::bigint) AND u.expired_segment < excluded.expired_segment`

	sqlAreNeighbours = `SELECT count(*) > cardinality($1::text[]) / 2 AND count(*) > 8 * count(DISTINCT (u.ctid::text::point)[0]) FROM users AS u, ` + sqlRenewals
)

// renewsPages reports whether a sample of the puts renews rows that lie side by side, as those of a list do that is imported again.
func (r *run) renewsPages(ctx context.Context, puts rows) (yes bool) {
	if puts.len() < neighbourRowsMin || !r.renewals.isDue() {
		return false
	}
	sample := puts.part(puts.len()/2, puts.len()/2+sampleRows)
	_ = r.sink.roundTrip(ctx, func(ctx context.Context) error { // the flush will meet any lasting error
		return r.sink.pool.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) error { // not prepared, as in [pipeline.anyExists]
			return tx.QueryRow(ctx, sqlAreNeighbours, pgx.QueryExecModeExec, sample.ids, sample.segments, sample.expiries, r.sink.feed.Facts().Now).Scan(&yes)
		})
	})
	return yes
}

// writeRenewing is [run.writeSlice] for a slice of which one transaction would renew whole pages. It first deals the renewals
// to several that leave the cursor where it is. They change only rows that have not expired, which gives no event,
// alters no list, and does no harm if it is done again.
func (r *run) writeRenewing(ctx context.Context, cursor place, s slice) error {
	_, written, err := r.readAside(ctx, cursor) // a standby that lacks some of them has the same cursor
	if err != nil {
		return err
	}
	ended := make(map[string]bool)
	for _, ids := range [][]string{s.effect.erases.ids, s.effect.deletes.ids} {
		for _, id := range ids {
			ended[id] = true
		}
	}
	begun, all := time.Now(), s.effect.puts
	done := make([]bool, all.len())
	for first := range deals {
		var piece rows
		var places []int
		for i := first; i < all.len(); i += deals {
			if !ended[all.ids[i]] {
				piece.add(fsm.OpPut, all.ids[i], all.segments[i], all.expiries[i])
				places = append(places, i)
			}
		}
		var renewed []int32
		f := flush{from: cursor, to: cursor, since: written, written: &written, result: &renewed}
		f.finally = statement{r.sink.schema.puts().renew, []any{piece.ids, piece.segments, piece.expiries, r.sink.feed.Facts().Now}}
		if err := r.sink.writeAtOnce(ctx, r.own(f)); err != nil {
			r.renewals.failed() // the flush finds out why
			return r.writeSlice(ctx, cursor, s)
		}
		for _, place := range renewed {
			done[places[place-1]] = true
		}
	}
	r.renewals.succeeded()
	s.effect.puts = rows{op: fsm.OpPut}
	for i := range done {
		if !done[i] {
			s.effect.puts.take(all, i)
		}
	}
	refused, err := r.write(ctx, flush{from: cursor, to: place(s.index), entry: s.index, work: s.effect, events: s.events, since: written, written: &written})
	if err == nil {
		r.flushed(s.index, s.rows, refused, begun)
	}
	return err
}
