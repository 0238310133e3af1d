package database

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/wait"
	"headcount/pg/pgurl"
)

// TIDsMax is how many tuple identifiers (the column ctid) are listed at once: some 30 MB.
const TIDsMax = 1_000_000

const revisePieceRows = 5_000 // are changed by one transaction, unless that is too slow

// Reviser changes the rows at some TIDs of the table users, if they still meet its condition: see [SQLAtTIDs].
type Reviser func(ctx context.Context, tx pgx.Tx, tids []string) error

// SQLAtTIDs selects the rows at the TIDs $1 that meet a condition. Another row may have taken a TID, and another partition has
// the same TIDs. Rows that a flush has locked are left out, so the statement cannot deadlock with a flush.
func SQLAtTIDs(condition string) string {
	return fmt.Sprintf(`%[1]s AND ctid = ANY (ARRAY(
    SELECT ctid FROM users WHERE ctid = ANY ($1::text[]::tid[]) AND %[1]s FOR NO KEY UPDATE SKIP LOCKED))`, condition)
}

// ListTIDs returns the TIDs of up to [TIDsMax] rows of users that meet a condition. It may scan the whole table.
func (db DB) ListTIDs(ctx context.Context, condition string) (tids []string, err error) {
	err = db.Transact(ctx, pgurl.Tx{Snapshot: true, Settings: map[string]string{"statement_timeout": "0"}}, func(tx pgx.Tx) error {
		rows, _ := tx.Query(ctx, `SELECT ctid::text FROM users WHERE `+condition+` LIMIT $1`, pgx.QueryExecModeExec, TIDsMax)
		tids, err = pgx.CollectRows(rows, pgx.RowTo[string]) // they have the query's error too
		return err
	})
	return tids, err
}

// Revise changes the rows in short transactions, with a pause after each for other users of the database.
func (db DB) Revise(ctx context.Context, tids []string, pause time.Duration, do Reviser) error {
	// For thousands of TIDs, PostgreSQL would rather scan a table of a million rows.
	byTID := pgurl.Tx{Settings: map[string]string{"enable_seqscan": "off", "jit": "off"}}
	for rows := revisePieceRows; len(tids) > 0; {
		began, piece := time.Now(), tids[:min(rows, len(tids))]
		err := db.Brief(ctx, byTID, func(ctx context.Context, tx pgx.Tx) error { return do(ctx, tx, piece) })
		switch {
		case timedOut(err) && len(piece) > 1:
			rows = len(piece) / 2
			continue
		case err != nil:
			return err
		case time.Since(began) < db.StatementMax()/4:
			rows = min(2*rows, revisePieceRows)
		}
		tids = tids[len(piece):]
		wait.Pause(ctx, pause)
	}
	return ctx.Err()
}
