// Package database sends statements to PostgreSQL within time limits, and classifies its errors.
package database

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pg/pgurl"
)

// DB is the connections of a node's copy. Any goroutine may use it.
type DB struct{ *pgurl.Pool }

// StatementMax is how long PostgreSQL lets a statement take, or an hour.
func (db DB) StatementMax() time.Duration { return cmp.Or(db.Session.StatementTimeout, time.Hour) }

// RoundTrip ends an exchange that would wait forever on a dead network. It allows twice PostgreSQL's own limit, whose
// error says more. A transaction may take longer, as long as it makes progress.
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

// SQLExpiry is that of a row of users in Unix seconds. Somebody else may have written one that has a fraction or is infinite.
const SQLExpiry = `floor(date_part('epoch', greatest('epoch', least(expired_segment, '294276-01-01 UTC'))))::bigint`

// WholeLists is for statements that read millions of IDs, and may take any time. They use indexes and hashing, and sort
// nothing large, although PostgreSQL estimates ten elements for every array. A pause between them has the usual limit,
// so a frozen node loses its locks.
var WholeLists = map[string]string{
	"statement_timeout": "0", "work_mem": "64MB", "jit": "off", "cursor_tuple_fraction": "1",
	"enable_seqscan": "off", "enable_nestloop": "off", "enable_mergejoin": "off",
}

// ByIndex is for reading a few rows of a segment. Right after millions were deleted, PostgreSQL takes it for larger than
// it is, and a bitmap has all of it, whatever the LIMIT. The cost of a scan that is off would have a query compiled.
var ByIndex = pgurl.Tx{Settings: map[string]string{"transaction_read_only": "on", "enable_seqscan": "off", "enable_bitmapscan": "off", "jit": "off"}}
