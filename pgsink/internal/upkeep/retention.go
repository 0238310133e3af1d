package upkeep

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pgsink/internal/database"
)

// sqlRetentionOneByOne deletes the rows that meet a condition, but for those that PostgreSQL refuses to delete. It returns how
// many there were, how many of them stay, and the SQLSTATE of one refusal. A refusal's message may have the ID.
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

// kept is how many rows PostgreSQL refuses to delete, and the SQLSTATE of one.
type kept struct {
	rows  int64
	state string
}

// retain deletes the rows that expired long ago. A row stays if it is renewed meanwhile, or if a foreign key or a trigger
// refuses its deletion.
func (cl *Cleaner) retain(ctx context.Context) error {
	table, err := cl.Schema.ReadLayout(ctx)
	if err != nil {
		return err
	}
	limit := fmt.Sprintf(`(least(now(), to_timestamp(%d)) - %d * interval '1 second')`, cl.Now(), cl.Retention/time.Second) // either clock may be wrong
	for {
		tids, err := cl.DB.ListTIDs(ctx, table.Expired(limit))
		if err != nil {
			return err
		}
		var deleted int64
		var stay kept
		err = cl.DB.Revise(ctx, tids, cl.Pause, func(ctx context.Context, tx pgx.Tx, tids []string) error {
			gone, err := deleteRows(ctx, tx, tids, `expired_segment < `+limit, &stay)
			deleted += gone
			cl.Deleted(int(gone))
			return err
		})
		if stay.rows > 0 {
			cl.Logger.Warn("PostgreSQL refuses to delete rows that expired long ago, so those rows stay in the table", "rows", stay.rows, "sqlstate", stay.state)
		}
		if deleted > 0 {
			cl.Logger.Info("deleted rows that expired long ago", "rows", deleted, "retention", cl.Retention)
		}
		if err != nil || deleted == 0 || len(tids) < database.TIDsMax {
			return err
		}
	}
}

// deleteRows is a [database.Reviser]. It counts in stay the rows that PostgreSQL refuses to delete.
func deleteRows(ctx context.Context, tx pgx.Tx, tids []string, condition string, stay *kept) (gone int64, err error) {
	// Constraints are to refuse rows, and not the commit.
	if _, err := tx.Exec(ctx, `SET CONSTRAINTS ALL IMMEDIATE; SAVEPOINT attempt`); err != nil {
		return 0, err
	}
	deleted, err := tx.Exec(ctx, `DELETE FROM users WHERE `+database.SQLAtTIDs(condition), pgx.QueryExecModeExec, tids)
	if _, refused := database.Refusal(err); !refused {
		return deleted.RowsAffected(), err
	}
	if _, err := tx.Exec(ctx, `ROLLBACK TO SAVEPOINT attempt`); err != nil {
		return 0, err
	}
	var found kept
	err = tx.QueryRow(ctx, fmt.Sprintf(sqlRetentionOneByOne, database.SQLAtTIDs(condition)), pgx.QueryExecModeExec, tids, sqlRetentionOne+condition).
		Scan(&gone, &found.rows, &found.state)
	if found.rows > 0 {
		*stay = kept{stay.rows + found.rows, found.state}
	}
	return gone - found.rows, err
}
