package pgsink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pgurl"
)

const (
	retentionPageRows = 5_000                 // rows looked at by one statement, unless that is too slow
	retentionPause    = 50 * time.Millisecond // after each statement, for other users of the database
	retentionEvery    = 6 * time.Hour         // from the end of a pass to the beginning of the next
	retentionRetry    = time.Minute           // after a pass that failed; doubles up to RetentionEvery
	retentionShard    = 0                     // its leader does this, so that one node at a time does
)

// sqlRetention looks at the next rows by key, deletes those that expired longer ago than
// is kept, and returns how many they were, and the last key of the page. A row that is
// renewed meanwhile stays: PostgreSQL looks at the condition again once it has the lock.
const sqlRetention = `
WITH page AS MATERIALIZED (
    SELECT id, segment, expired_segment FROM users WHERE (id, segment) > ($1, $2) ORDER BY id, segment LIMIT $3
), gone AS (
    DELETE FROM users AS u USING page AS p
    WHERE u.id = p.id AND u.segment = p.segment
      AND p.expired_segment < now() - $4 * interval '1 second'
      AND u.expired_segment < now() - $4 * interval '1 second'
    RETURNING 1
)
SELECT id, segment, (SELECT count(*) FROM page), (SELECT count(*) FROM gone), 0, ''
FROM page ORDER BY id DESC, segment DESC LIMIT 1`

// sqlRetentionOneByOne does the same, but for the rows that PostgreSQL refuses to delete, and
// returns how many these are, and the SQLSTATE of one. Its message may have the ID.
const (
	sqlRetentionOneByOne = `
WITH page AS MATERIALIZED (
    SELECT id, segment, expired_segment < now() - $4 * interval '1 second' AS old
    FROM users WHERE (id, segment) > ($1, $2) ORDER BY id, segment LIMIT $3
), old AS (
    SELECT array_agg(convert_to(id, 'UTF8')) AS ids, array_agg(convert_to(segment, 'UTF8')) AS segments, array_agg($4::bigint) AS seconds
    FROM page WHERE old HAVING count(*) > 0
), refused AS MATERIALIZED (
    SELECT state FROM old, headcount_one_by_one($5, ids, segments, seconds)
)
SELECT id, segment, (SELECT count(*) FROM page),
       (SELECT count(*) FROM page WHERE old) - (SELECT count(*) FROM refused), (SELECT count(*) FROM refused), (SELECT coalesce(min(state), '') FROM refused)
FROM page ORDER BY id DESC, segment DESC LIMIT 1`

	sqlRetentionOne = `
DELETE FROM users AS u USING unnest($1::text[], $2::text[], $3::bigint[]) AS k (id, segment, seconds)
WHERE u.id = k.id AND u.segment = k.segment AND u.expired_segment < now() - k.seconds * interval '1 second'`
)

// retain deletes rows that expired long ago, pass after pass, until ctx ends. It scans the
// primary key in small pages, so that it needs no index of its own and locks few rows at a
// time. A failure ends the pass and is logged; the next starts from the beginning. Rows that
// PostgreSQL refuses to delete, because of a foreign key or a trigger, are logged and stay.
func (s *Sink) retain(ctx context.Context, logger *slog.Logger) {
	pause := s.o.RetentionPause
	retry := backoff{min: retentionRetry, max: s.o.RetentionEvery}
	for ctx.Err() == nil {
		deleted, kept, err := s.retainOnce(ctx, pause)
		if ctx.Err() != nil {
			return
		}
		if kept.rows > 0 {
			logger.Warn("PostgreSQL refuses to delete rows that expired long ago: they stay", "rows", kept.rows, "sqlstate", kept.said)
		}
		if err != nil {
			logger.Warn("rows that expired long ago were not all deleted; they will be", "deleted", deleted, "err", err)
			retry.wait(ctx)
			continue
		}
		if deleted > 0 {
			logger.Info("deleted rows that expired long ago", "rows", deleted, "retention", s.o.Retention)
		}
		retry.reset()
		sleep(ctx, s.o.RetentionEvery)
	}
}

// kept is how many rows PostgreSQL refuses to delete, and the SQLSTATE of one.
type kept struct {
	rows int64
	said string
}

// retainOnce is one pass.
func (s *Sink) retainOnce(ctx context.Context, pause time.Duration) (deleted int64, kept kept, err error) {
	if err := s.ensureSchema(ctx); err != nil {
		return 0, kept, err
	}
	at := retainedPage{}
	for rows := int64(retentionPageRows); ; {
		began := time.Now()
		next, err := s.retainPage(ctx, at, rows, sqlRetention)
		if _, refused := refusal(err); refused {
			next, err = s.retainPage(ctx, at, rows, sqlRetentionOneByOne, sqlRetentionOne)
		}
		if timedOut(err) && rows > 1 {
			rows /= 2
			continue
		}
		if err != nil {
			return deleted, kept, fmt.Errorf("delete expired rows: %w", err)
		}
		at = next
		deleted += at.gone
		s.stats.retired.Add(int(at.gone))
		if at.refused > 0 {
			kept.rows, kept.said = kept.rows+at.refused, at.said
		}
		if at.rows < rows {
			return deleted, kept, nil
		}
		if time.Since(began) < s.statementMax()/4 {
			rows = min(2*rows, retentionPageRows)
		}
		if sleep(ctx, pause); ctx.Err() != nil {
			return deleted, kept, ctx.Err()
		}
	}
}

// retainedPage is what became of a page of rows.
type retainedPage struct {
	id, segment         string // the last key
	rows, gone, refused int64
	said                string
}

// retainPage does so many rows after a page.
func (s *Sink) retainPage(ctx context.Context, after retainedPage, rows int64, sql string, more ...any) (p retainedPage, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.roundTripMax())
	defer cancel()
	arguments := append([]any{after.id, after.segment, rows, int64(s.o.Retention / time.Second)}, more...)
	err = s.transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SET CONSTRAINTS ALL IMMEDIATE`); err != nil { // so that they refuse rows, and not the commit
			return err
		}
		err := tx.QueryRow(ctx, sql, arguments...).Scan(&p.id, &p.segment, &p.rows, &p.gone, &p.refused, &p.said)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil // an empty page
		}
		return err
	})
	return p, err
}
