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
	FetchRows int
}

// EachBinaryRow is the function [EachBinaryRow] for the query.
func (q LargeQuery) EachBinaryRow(ctx context.Context, tx pgx.Tx, visit func(values [][]byte) error) error {
	const unprepared = pgx.QueryExecModeDescribeExec // the plan depends on the arguments
	if _, err := tx.Exec(ctx, `DECLARE members NO SCROLL CURSOR FOR `+q.SQL, append([]any{unprepared}, q.Arguments...)...); err != nil {
		return err
	}
	for more := true; more; {
		fetched, err := EachBinaryRow(ctx, tx, fmt.Sprintf(`FETCH %d FROM members`, q.FetchRows), visit)
		if err != nil {
			return err
		}
		more = fetched == q.FetchRows
	}
	_, err := tx.Exec(ctx, `CLOSE members`)
	return err
}
