package pgurl

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// LargeQuery is a query whose rows are fetched through a cursor.
type LargeQuery struct {
	SQL       string
	Arguments []any

	// FetchRows should fit into the buffers of the sockets, because no time limit ends a server that waits to send.
	FetchRows int64
}

// ForEachRow scans each row into the targets, and then calls visit.
func (q LargeQuery) ForEachRow(ctx context.Context, tx pgx.Tx, targets []any, visit func() error) error {
	const unprepared = pgx.QueryExecModeDescribeExec // the plan depends on the arguments; the rows are binary
	if _, err := tx.Exec(ctx, `DECLARE members NO SCROLL CURSOR FOR `+q.SQL, append([]any{unprepared}, q.Arguments...)...); err != nil {
		return err
	}
	for more := true; more; {
		rows, _ := tx.Query(ctx, fmt.Sprintf(`FETCH %d FROM members`, q.FetchRows), unprepared) // the rows have the error too
		fetched, err := pgx.ForEachRow(rows, targets, visit)
		if err != nil {
			return err
		}
		more = fetched.RowsAffected() == q.FetchRows
	}
	_, err := tx.Exec(ctx, `CLOSE members`)
	return err
}
