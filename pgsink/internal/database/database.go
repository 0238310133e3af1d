// Package database sends statements to PostgreSQL within time limits, and classifies its errors.
package database

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pgurl"
)

// DB is the connection pool of a node's copy. It is safe for concurrent use.
type DB struct{ *pgurl.Pool }

// StatementMax returns PostgreSQL's time limit for a statement, or an hour if there is no limit.
func (db DB) StatementMax() time.Duration { return cmp.Or(db.Session.StatementTimeout, time.Hour) }

// RoundTrip calls do with a time limit, so that an exchange cannot wait forever on a dead network. It allows twice
// PostgreSQL's own limit, whose error says more. A transaction may take longer, as long as it makes progress.
func (db DB) RoundTrip(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*db.StatementMax())
	defer cancel()
	return do(ctx)
}

// Brief runs a transaction within the time of one round trip.
func (db DB) Brief(ctx context.Context, kind pgurl.Tx, do func(context.Context, pgx.Tx) error) error {
	return db.RoundTrip(ctx, func(ctx context.Context) error {
		return db.Transact(ctx, kind, func(tx pgx.Tx) error { return do(ctx, tx) })
	})
}

// Get runs a statement in a transaction of its own, in one round trip, and scans its row into the targets.
func (db DB) Get(ctx context.Context, s Statement, targets ...any) error {
	var scanned error
	var b pgx.Batch
	db.Queue(&b)
	b.Queue(s.SQL, s.Arguments...).QueryRow(func(row pgx.Row) error {
		scanned = row.Scan(targets...)
		if errors.Is(scanned, pgx.ErrNoRows) {
			return nil // the connection is sound
		}
		return scanned
	})
	b.Queue(`COMMIT`) // not reached after an error: the pool then closes the connection
	err := db.RoundTrip(ctx, func(ctx context.Context) error {
		conn, err := db.Acquire(ctx) // unlike the pool's SendBatch, it waits if the server has too many
		if err != nil {
			return err
		}
		defer conn.Release()
		return conn.SendBatch(ctx, &b).Close()
	})
	return cmp.Or(err, scanned)
}

// ForEach scans each row of a query into the targets, and then calls visit, all within the time of one round trip.
func (db DB) ForEach(ctx context.Context, tx pgx.Tx, s Statement, targets []any, visit func()) error {
	return db.RoundTrip(ctx, func(ctx context.Context) error {
		rows, _ := tx.Query(ctx, s.SQL, s.Arguments...) // the rows have the error too
		_, err := pgx.ForEachRow(rows, targets, func() error {
			visit()
			return nil
		})
		return err
	})
}

// Statement is SQL with its arguments. The zero value stands for none.
type Statement struct {
	SQL       string
	Arguments []any
}

// SQL returns a Statement.
func SQL(sql string, arguments ...any) Statement { return Statement{sql, arguments} }

// SQLExpiry is the SQL expression for the expiry of a row of users, in Unix seconds. Another program may have written an
// expiry that has a fraction or is infinite.
const SQLExpiry = `floor(date_part('epoch', greatest('epoch', least(expired_segment, '294276-01-01 UTC'))))::bigint`

// WholeLists holds the settings for statements that read millions of IDs, and may take any time. They use indexes and hashing,
// and sort nothing large, although PostgreSQL estimates ten elements for every array. A pause between them has the usual
// limit, so a frozen node loses its locks.
var WholeLists = map[string]string{
	"statement_timeout": "0", "work_mem": "64MB", "jit": "off", "cursor_tuple_fraction": "1",
	"enable_seqscan": "off", "enable_nestloop": "off", "enable_mergejoin": "off",
}

// ByIndex is the kind of transaction for reading a few rows of a segment. Right after millions of rows were deleted,
// PostgreSQL overestimates the segment, and a bitmap scan covers all of it, whatever the LIMIT. JIT is off because the cost of
// a disabled scan would trigger compilation.
var ByIndex = pgurl.Tx{Settings: map[string]string{"transaction_read_only": "on", "enable_seqscan": "off", "enable_bitmapscan": "off", "jit": "off"}}
