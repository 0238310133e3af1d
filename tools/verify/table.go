package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/compare"
	"headcount/pg/pgurl"
	"headcount/tools/display"
	"headcount/tools/pgread"
	"headcount/tools/source"
)

// pages is the pages of a [compare.Table] that all come from one query, on a connection of their own.
type pages struct {
	next func() ([]compare.Row, error, bool)
	stop func()
}

var errStopped = errors.New("no more rows are wanted")

// newPages calls read in a snapshot, once the first page is wanted.
func newPages(ctx context.Context, dsn string, zone *time.Location, read func(tx pgx.Tx, take func([]compare.Row) error) error) (p pages) {
	p.next, p.stop = iter.Pull2(func(yield func([]compare.Row, error) bool) {
		c, err := pgurl.Connect(ctx, dsn)
		if err != nil {
			yield(nil, err)
			return
		}
		defer pgurl.End(c.Close)
		take := func(page []compare.Row) error {
			if !yield(page, nil) {
				return errStopped
			}
			return nil
		}
		if err := pgread.Snapshot(ctx, c, zone, func(tx pgx.Tx) error { return read(tx, take) }); !errors.Is(err, errStopped) {
			yield(nil, err)
		}
	})
	return p
}

// copyTable is the cluster's copy. Unlike the cluster's own check, the command does not rest, so it can hold a snapshot, and read
// the rows in the order in which they are stored.
type copyTable struct {
	*compare.Copy
	pages pages
}

func newCopyTable(ctx context.Context, dsn string, database *pgx.Conn, incarnation string) copyTable {
	start := func(ctx context.Context) (pgx.Tx, error) { return pgread.Start(ctx, database, time.UTC) }
	read := func(tx pgx.Tx, take func([]compare.Row) error) error { return pgread.EachPage(ctx, tx, "", take) }
	return copyTable{&compare.Copy{Incarnation: incarnation, Start: start}, newPages(ctx, dsn, time.UTC, read)}
}

func (t copyTable) Next(context.Context) ([]compare.Row, error) {
	page, err, _ := t.pages.next()
	return page, err
}

// otherTable is a [compare.Table] that is read as an import reads it. It may have no index.
type otherTable struct {
	*source.Table
	database *pgx.Conn
	pages    pages
	refused  int // rows that an import refuses, at the last reading of all
}

func newOtherTable(ctx context.Context, table *source.Table, database *pgx.Conn) *otherTable {
	t := &otherTable{Table: table, database: database}
	t.pages = newPages(ctx, t.DSN, t.Zone, func(tx pgx.Tx, take func([]compare.Row) error) error {
		var page []compare.Row
		err := otherSnapshot{t, tx}.each(ctx, nil, func(r compare.Row) error {
			if page = append(page, r); len(page) < compare.PageRows {
				return nil
			}
			full := page
			page = nil
			return take(full)
		})
		if err != nil {
			return err
		}
		return take(page)
	})
	return t
}

// close ends the query of the pages, and tells of the rows that were not compared.
func (t *otherTable) close(out io.Writer) {
	if t.pages.stop(); t.refused > 0 {
		fmt.Fprintf(out, "note: skipped %s with a NULL or an expiry that cannot be read\n", display.Counted(t.refused, "row"))
	}
}

func (t *otherTable) Next(context.Context) ([]compare.Row, error) {
	page, err, _ := t.pages.next()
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
