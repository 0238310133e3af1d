package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/jackc/pgx/v5"

	"headcount/pg/compare"
	"headcount/pg/pgurl"
	"headcount/tools/display"
	"headcount/tools/pgread"
	"headcount/tools/source"
)

// otherTable is a [compare.Table] that is read as an import reads it. It may have no index, so all its pages come from
// one query, on a connection of their own.
type otherTable struct {
	*source.Table
	database *pgx.Conn
	next     func() ([]compare.Row, error, bool)
	stop     func()
	refused  int // rows that an import refuses, at the last reading of all
}

func newOtherTable(ctx context.Context, table *source.Table, database *pgx.Conn) *otherTable {
	t := &otherTable{Table: table, database: database}
	t.next, t.stop = iter.Pull2(func(yield func([]compare.Row, error) bool) {
		var page []compare.Row
		err := t.walk(ctx, func(r compare.Row) error {
			if page = append(page, r); len(page) < compare.PageRows {
				return nil
			}
			if !yield(page, nil) {
				return errStopped
			}
			page = nil
			return nil
		})
		if !errors.Is(err, errStopped) {
			yield(page, err)
		}
	})
	return t
}

// close ends the query of the pages, and tells of the rows that were not compared.
func (t *otherTable) close(out io.Writer) {
	if t.stop(); t.refused > 0 {
		fmt.Fprintf(out, "note: skipped %s with a NULL or an expiry that cannot be read\n", display.Counted(t.refused, "row"))
	}
}

var errStopped = errors.New("no more rows are wanted")

func (t *otherTable) walk(ctx context.Context, take func(compare.Row) error) error {
	c, err := pgurl.Connect(ctx, t.DSN)
	if err != nil {
		return err
	}
	defer pgurl.End(c.Close)
	return pgread.Snapshot(ctx, c, t.Zone, func(tx pgx.Tx) error { return otherSnapshot{t, tx}.each(ctx, nil, take) })
}

func (t *otherTable) Next(context.Context) ([]compare.Row, error) {
	page, err, _ := t.next()
	return page, err
}

func (t *otherTable) Begin(ctx context.Context) (compare.Snapshot, error) {
	tx, err := pgread.Start(ctx, t.database, t.Zone)
	if err != nil {
		return nil, err
	}
	return otherSnapshot{t, tx}, nil
}

type otherSnapshot struct {
	table *otherTable
	tx    pgx.Tx
}

// each takes the memberships that an import would write: of several rows the latest, and none of a row that it refuses.
func (s otherSnapshot) each(ctx context.Context, ids []string, take func(compare.Row) error) error {
	var last *compare.Row
	refused := 0
	err := s.table.Sorted(ctx, s.tx, ids, func(f source.Found) (err error) {
		switch {
		case f.Problem != "":
			refused++
			return nil
		case last == nil:
		case last.ID == f.ID && last.Segment == f.Segment:
			last.Expiry = max(last.Expiry, int64(f.Expiry))
			return nil
		default:
			err = take(*last)
		}
		last = &compare.Row{ID: f.ID, Segment: f.Segment, Expiry: int64(f.Expiry)}
		return err
	})
	if ids == nil {
		s.table.refused = refused
	}
	if err != nil || last == nil {
		return err
	}
	return take(*last)
}

func (s otherSnapshot) Cursors() []uint64 { return nil }

func (s otherSnapshot) Close() { pgurl.End(s.tx.Rollback) }

func (s otherSnapshot) Rows(ctx context.Context, ids []string) (rows []compare.Row, err error) {
	err = s.each(ctx, ids, func(r compare.Row) error { rows = append(rows, r); return nil })
	return rows, err
}

func (s otherSnapshot) Counts(ctx context.Context, at int64) (map[string]int64, error) {
	counts := make(map[string]int64)
	return counts, s.each(ctx, nil, func(r compare.Row) error {
		if r.Expiry > at {
			counts[r.Segment]++
		}
		return nil
	})
}
