package pgsink

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pgurl"
)

const (
	reviseListRows  = 1_000_000 // are listed at once: some 30 MB
	revisePieceRows = 5_000     // are changed by one transaction, unless that is too slow
)

// reviser changes the rows at some places of the table users, if they still meet its condition: see [sqlListed].
type reviser func(ctx context.Context, tx pgx.Tx, places []string) error

// sqlListed selects the rows at the places $1 that meet a condition. Another row may have taken a place, and another
// partition has the same places. Rows that a flush has locked are left out, so the two never wait for each other in turn.
func sqlListed(condition string) string {
	return fmt.Sprintf(`%[1]s AND ctid = ANY (ARRAY(
    SELECT ctid FROM users WHERE ctid = ANY ($1::text[]::tid[]) AND %[1]s FOR NO KEY UPDATE SKIP LOCKED))`, condition)
}

// listPlaces returns where up to [reviseListRows] rows are that meet a condition. That may take a scan of the table.
func (s *Sink) listPlaces(ctx context.Context, condition string) (places []string, err error) {
	err = s.pool.Transact(ctx, pgurl.Tx{Snapshot: true, Unlimited: true}, func(tx pgx.Tx) error {
		rows, _ := tx.Query(ctx, `SELECT ctid::text FROM users WHERE `+condition+` LIMIT $1`, pgx.QueryExecModeExec, reviseListRows)
		places, err = pgx.CollectRows(rows, pgx.RowTo[string]) // they have the query's error too
		return err
	})
	return places, err
}

// revise does the places in short transactions, with a pause after each for other users of the database.
func (s *Sink) revise(ctx context.Context, places []string, pause time.Duration, do reviser) error {
	// For thousands of places, PostgreSQL would rather scan a table of a million rows.
	byPlace := pgurl.Tx{Settings: map[string]string{"enable_seqscan": "off", "jit": "off"}}
	for rows := revisePieceRows; len(places) > 0; {
		began, piece := time.Now(), places[:min(rows, len(places))]
		err := s.roundTrip(ctx, func(ctx context.Context) error {
			return s.pool.Transact(ctx, byPlace, func(tx pgx.Tx) error { return do(ctx, tx, piece) })
		})
		switch {
		case timedOut(err) && len(piece) > 1:
			rows = len(piece) / 2
			continue
		case err != nil:
			return err
		case time.Since(began) < s.statementMax()/4:
			rows = min(2*rows, revisePieceRows)
		}
		places = places[len(piece):]
		sleep(ctx, pause)
	}
	return ctx.Err()
}
