package memberlists

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/internal/draft"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// Drafts returns the titles of the drafts that have rows or chunks in the database.
func (db *Database) Drafts(ctx context.Context) ([]string, error) {
	tx, err := db.Start(ctx)
	if err != nil {
		return nil, err
	}
	defer pgurl.End(tx.Rollback)
	var hasChunks bool
	if err := tx.QueryRow(ctx, sqlHasDrafts).Scan(&hasChunks); err != nil {
		return nil, err
	}
	sql := `SELECT title FROM (` + pglayout.SQLTitles + `) AS titles WHERE title LIKE '%.new-%'`
	if hasChunks {
		sql += ` UNION SELECT segment FROM headcount_drafts WHERE expiries IS NOT NULL` // the others only note who has left
	}
	rows, _ := tx.Query(ctx, sql, pgx.QueryExecModeExec) // the rows have the error too
	titles, err := pgx.CollectRows(rows, pgx.RowTo[string])
	return slices.DeleteFunc(titles, func(title string) bool { return !draft.OfClient(title) }), err
}
