package pgsink

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// exec runs a statement in a transaction of its own, in one round trip. One that is sent to the pool itself would lack
// the session's settings.
func (s *Sink) exec(ctx context.Context, sql string, arguments ...any) (tag pgconn.CommandTag, err error) {
	err = s.sendOne(ctx, sql, arguments, func(results pgx.BatchResults) (err error) {
		tag, err = results.Exec()
		return err
	})
	return tag, err
}

// queryRow is exec for a statement that returns a row. Scan runs it.
func (s *Sink) queryRow(ctx context.Context, sql string, arguments ...any) pgx.Row {
	return scanner(func(targets ...any) error {
		var scanned error
		err := s.sendOne(ctx, sql, arguments, func(results pgx.BatchResults) error {
			if scanned = results.QueryRow().Scan(targets...); errors.Is(scanned, pgx.ErrNoRows) {
				return nil // the connection is sound
			}
			return scanned
		})
		if err != nil {
			return err
		}
		return scanned
	})
}

type scanner func(targets ...any) error

func (scan scanner) Scan(targets ...any) error { return scan(targets...) }

func (s *Sink) sendOne(ctx context.Context, sql string, arguments []any, read func(pgx.BatchResults) error) error {
	batch := &pgx.Batch{}
	s.pool.Queue(batch)
	batch.Queue(sql, arguments...).Fn = read
	batch.Queue(`COMMIT`) // not reached after an error: the pool then closes the connection
	return s.pool.SendBatch(ctx, batch).Close()
}
