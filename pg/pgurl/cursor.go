package pgurl

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

// LargeQuery is a query whose rows are fetched through a cursor.
type LargeQuery struct {
	SQL       string
	Arguments []any

	// FetchRows should fit into the buffers of the sockets, because no time limit ends a server that waits to send.
	FetchRows int
}

// EachBinaryRow is the function [EachBinaryRow] for the query. It fetches the next rows while it visits the last.
func (q LargeQuery) EachBinaryRow(ctx context.Context, tx pgx.Tx, visit func(values [][]byte) error) error {
	const unprepared = pgx.QueryExecModeDescribeExec // the plan depends on the arguments
	if _, err := tx.Exec(ctx, `DECLARE members NO SCROLL CURSOR FOR `+q.SQL, append([]any{unprepared}, q.Arguments...)...); err != nil {
		return err
	}
	last, next := new(fetched), new(fetched)
	for more := true; more; last, next = next, last {
		var fetching errgroup.Group
		fetching.Go(func() error { return next.fetch(ctx, tx, q.FetchRows) })
		err := last.each(visit)
		if err = cmp.Or(err, fetching.Wait()); err != nil {
			return err
		}
		more = next.rows == q.FetchRows
	}
	if err := last.each(visit); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `CLOSE members`)
	return err
}

// fetched is a copy of some rows.
type fetched struct {
	rows   int
	values [][]byte // of one row after the other; parts of data, or nil
	data   []byte
}

func (f *fetched) fetch(ctx context.Context, tx pgx.Tx, count int) (err error) {
	f.values, f.data = f.values[:0], slices.Grow(f.data[:0], 1) // an empty value must not be nil
	f.rows, err = EachBinaryRow(ctx, tx, fmt.Sprintf(`FETCH %d FROM members`, count), func(values [][]byte) error {
		for _, value := range values {
			if value != nil {
				f.data = append(f.data, value...)
				value = f.data[len(f.data)-len(value):]
			}
			f.values = append(f.values, value)
		}
		return nil
	})
	return err
}

func (f *fetched) each(visit func(values [][]byte) error) error {
	if f.rows == 0 {
		return nil
	}
	for row := range slices.Chunk(f.values, len(f.values)/f.rows) {
		if err := visit(row); err != nil {
			return err
		}
	}
	return nil
}
