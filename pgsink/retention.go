package pgsink

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	retentionPause = 50 * time.Millisecond // after each statement, for other users of the database
	retentionEvery = 6 * time.Hour         // from the end of a pass to the beginning of the next
	retentionRetry = time.Minute           // after a pass that failed; doubles up to RetentionEvery
	retentionShard = 0                     // its leader does this, so that one node at a time does
)

// sqlRetentionOneByOne deletes the rows that meet a condition, but for those that PostgreSQL refuses to delete. It
// returns how many there were, how many of them stay, and the SQLSTATE of one. Its message may have the ID.
const (
	sqlRetentionOneByOne = `
WITH old AS MATERIALIZED (
    SELECT array_agg(convert_to(id, 'UTF8')) AS ids, array_agg(convert_to(segment, 'UTF8')) AS segments
    FROM users WHERE %s HAVING count(*) > 0
)
SELECT coalesce((SELECT cardinality(ids) FROM old), 0), count(*), coalesce(min(state), '')
FROM old, headcount_one_by_one($2, ids, segments, NULL)`

	sqlRetentionOne = `DELETE FROM users WHERE id = $1[1] AND segment = $2[1] AND `
)

// retain deletes rows that expired long ago, pass after pass, until ctx ends. A failure
// ends the pass and is logged; the next starts from the beginning. Rows that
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

// retainOnce is one pass. A row that is renewed meanwhile stays.
func (s *Sink) retainOnce(ctx context.Context, pause time.Duration) (deleted int64, stay kept, err error) {
	if err := s.ensureSchema(ctx); err != nil {
		return 0, stay, err
	}
	table, err := s.readLayout(ctx)
	limit := fmt.Sprintf(`(least(now(), to_timestamp(%d)) - %d * interval '1 second')`, s.feed.Facts().Now, s.o.Retention/time.Second) // either clock may be wrong
	for more := err == nil; more; {
		var places []string
		if places, err = s.listPlaces(ctx, table.Expired(limit)); err != nil {
			break
		}
		before := deleted
		stay = kept{} // they are listed again
		err = s.revise(ctx, places, pause, func(ctx context.Context, tx pgx.Tx, places []string) error {
			gone, err := deleteRows(ctx, tx, places, `expired_segment < `+limit, &stay)
			deleted += gone
			s.stats.retired.Add(int(gone))
			return err
		})
		more = err == nil && len(places) == reviseListRows && deleted > before
	}
	if err != nil {
		err = fmt.Errorf("delete expired rows: %w", err)
	}
	return deleted, stay, err
}

// deleteRows is a [reviser]. It counts in stay the rows that PostgreSQL refuses to delete.
func deleteRows(ctx context.Context, tx pgx.Tx, places []string, condition string, stay *kept) (gone int64, err error) {
	// Constraints are to refuse rows, and not the commit.
	if _, err := tx.Exec(ctx, `SET CONSTRAINTS ALL IMMEDIATE; SAVEPOINT attempt`); err != nil {
		return 0, err
	}
	deleted, err := tx.Exec(ctx, `DELETE FROM users WHERE `+sqlListed(condition), pgx.QueryExecModeExec, places)
	if _, refused := refusal(err); !refused {
		return deleted.RowsAffected(), err
	}
	if _, err := tx.Exec(ctx, `ROLLBACK TO SAVEPOINT attempt`); err != nil {
		return 0, err
	}
	var found kept
	err = tx.QueryRow(ctx, fmt.Sprintf(sqlRetentionOneByOne, sqlListed(condition)), pgx.QueryExecModeExec, places, sqlRetentionOne+condition).
		Scan(&gone, &found.rows, &found.said)
	if found.rows > 0 {
		*stay = kept{stay.rows + found.rows, found.said}
	}
	return gone - found.rows, err
}
