package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
	"headcount/internal/draft"
	"headcount/internal/pipeline"
	"headcount/internal/timeparse"
	"headcount/pg/compare"
	"headcount/pg/memberlists"
	"headcount/pg/pglayout"
	"headcount/tools/dial"
	"headcount/tools/pgread"
	"headcount/tools/source"
)

// checksMax is how many pages of the whole table are being checked at once. Three save a sixth of the time, but triple the p99 of
// the writes beside them.
const checksMax = 1

var errHalfChanged = errors.New("a large segment is being emptied or replaced, and PostgreSQL has only a part of it: " +
	"headcount status shows how many rows are left. Export again after that, or give a longer --wait")

// followPostgres takes the time from PostgreSQL.
func (x *exporter) followPostgres(ctx context.Context) error {
	var now int64
	err := pgread.Snapshot(ctx, x.database, time.UTC, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, `SELECT floor(date_part('epoch', now()))::bigint`, pgx.QueryExecModeExec).Scan(&now)
	})
	if err != nil {
		return fmt.Errorf("reading the time of PostgreSQL: %w", err)
	}
	x.view = memberlists.View{BucketSeconds: 1, At: now, Now: func() int64 { return now }}
	return nil
}

// checkSnapshot refuses a snapshot before anything is written.
func (x *exporter) checkSnapshot(ctx context.Context, tx pgx.Tx) error {
	if x.NoWait && x.isWholeTable() {
		return nil
	}
	if err := x.checkCursors(ctx, tx); err != nil {
		return err
	}
	if !x.NoWait {
		return x.admit(x.checkCopy(ctx))
	}
	found := make(map[audience.Operand]bool)
	for _, o := range x.query.Expr.Operands {
		var err error
		if found[o], err = memberlists.HasRows(ctx, tx, o); err != nil {
			return err
		}
	}
	return x.noteEmpty(func(o audience.Operand) bool { return found[o] })
}

// checkCursors returns [errHalfChanged] if a snapshot is from the middle of a change to a large segment: NOT would let users
// through who are in both the old list and the new one. If the role may not know, it warns.
func (x *exporter) checkCursors(ctx context.Context, tx pgx.Tx) error {
	exists, granted, err := pglayout.Privilege(ctx, tx, "SELECT")
	if exists && !granted {
		fmt.Fprintln(x.Out, "warning: if a large segment is being emptied or replaced, only a part of it is read: to have that checked, grant SELECT on headcount_cursor to this role")
	}
	if err != nil || !granted {
		return err
	}
	last, err := pglayout.LastIncarnation(ctx, tx)
	if err != nil {
		return err
	}
	has, err := pglayout.ReadCopy(ctx, tx, last)
	if has.HalfChanged {
		return errHalfChanged
	}
	if err != nil {
		return err
	}
	if x.memory != nil {
		x.memory.noteCursors(last, has.Progress)
	}
	return memberlists.RequireWhole(ctx, tx, x.query.Expr.Operands)
}

// writeUsers returns how many users the audience had.
func (x *exporter) writeUsers(ctx context.Context, tx pgx.Tx, to io.Writer) (n int, err error) {
	lines, err := x.newLineWriter(to, source.AudienceColumns)
	if err != nil {
		return 0, err
	}
	err = memberlists.Each(ctx, tx, x.query, x.view, func(id []byte, until int64) error {
		return lines.write(compare.Row{ID: string(id), Expiry: until})
	})
	return lines.count, err
}

// writeMemberships returns how many memberships there were.
func (x *exporter) writeMemberships(ctx context.Context, tx pgx.Tx, to io.Writer) (n int, err error) {
	lines, err := x.newLineWriter(to, source.DefaultColumns)
	if err != nil {
		return 0, err
	}
	if !x.NoWait {
		err = x.eachCheckedRow(ctx, tx, lines.write)
		return lines.count, err
	}
	err = x.eachPage(ctx, tx, func(page []compare.Row) error {
		for _, r := range page {
			if err := lines.write(r); err != nil {
				return err
			}
		}
		return nil
	})
	return lines.count, err
}

// eachCheckedRow calls take with the rows that the cluster does not contradict.
func (x *exporter) eachCheckedRow(ctx context.Context, tx pgx.Tx, take func(compare.Row) error) error {
	table, err := memberlists.NewTable(ctx, x.view)
	if err != nil {
		return err
	}
	err = pipeline.Pipeline[[]compare.Row, []int64]{
		Width:   checksMax,
		Produce: func(ctx context.Context, emit func([]compare.Row) error) error { return x.eachPage(ctx, tx, emit) },
		Work: func(ctx context.Context, page []compare.Row) ([]int64, error) {
			held, err := dial.Expiries(ctx, x.headcount, page)
			if err != nil {
				return nil, fmt.Errorf("the rows could not be checked against the cluster: %w", err)
			}
			return held, nil
		},
		Consume: func(page []compare.Row, held []int64) error {
			return table.Check(page, held, func(r compare.Row, confirmed bool) error {
				if !confirmed && !x.All {
					return nil
				}
				return take(r)
			})
		},
	}.Run(ctx)
	if err != nil {
		return err
	}
	x.memory.Withheld(table.Withheld())
	return table.Audit(ctx, x.All, x.memory.replacedSinceSnapshot)
}

// eachPage reads the table in no order. Sorting takes PostgreSQL longer than all else, and room on its disk.
func (x *exporter) eachPage(ctx context.Context, tx pgx.Tx, take func([]compare.Row) error) error {
	clauses := ""
	if !x.All {
		clauses = fmt.Sprintf(`WHERE expired_segment > to_timestamp(%d)`, x.view.At)
	}
	return pgread.EachPage(ctx, tx, clauses, func(page []compare.Row) error {
		for i := range page {
			page[i].Expiry = max(page[i].Expiry, timeparse.Earliest) // the API refuses an earlier one, and this has passed as well
		}
		return take(slices.DeleteFunc(page, func(r compare.Row) bool { return draft.OfClient(r.Segment) })) // no memberships yet
	})
}
