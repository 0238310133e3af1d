package pgread

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"headcount/pg/compare"
	"headcount/pg/pgurl"
)

// EachPage calls take with the rows of the table users, [compare.PageRows] at a time. take may keep them. clauses end the query.
func EachPage(ctx context.Context, tx pgx.Tx, clauses string, take func([]compare.Row) error) error {
	var page []compare.Row
	var title string
	var refused error
	_, err := pgurl.EachBinaryRow(ctx, tx, `SELECT id::text, segment::text, expired_segment::timestamptz FROM users `+clauses, func(values [][]byte) error {
		if slices.ContainsFunc(values, func(value []byte) bool { return value == nil }) {
			return errors.New("a row has a NULL, so this table is not the copy of a cluster")
		}
		if page == nil {
			page = make([]compare.Row, 0, compare.PageRows)
		}
		if title != string(values[1]) {
			title = string(values[1])
		}
		page = append(page, compare.Row{ID: string(values[0]), Segment: title, Expiry: pgurl.ExpiryOf(values[2])})
		if len(page) < compare.PageRows {
			return nil
		}
		full := page
		page = nil
		refused = take(full)
		return refused
	})
	switch {
	case refused != nil:
		return refused
	case err != nil:
		return Unreadable(err)
	case page == nil:
		return nil
	}
	return take(page)
}

// Unreadable completes the error of a query of a table.
func Unreadable(err error) error {
	if said, ok := errors.AsType[*pgconn.PgError](err); ok && said.Routine == "check_enable_rls" { // its SQLSTATE is that of any missing privilege
		return fmt.Errorf("reading the table: %w: connect as its owner or as a role with BYPASSRLS, or add row_security=on to the URL to read only the rows that the role sees", err)
	}
	return fmt.Errorf("reading the table: %w", err)
}
