package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/pg/compare"
	"headcount/pg/memberlists"
	"headcount/pg/pglayout"
	"headcount/tools/pgread"
	"headcount/tools/source"
)

// The queries of all memberships.
const (
	sqlLive = `SELECT id, segment, expired_segment FROM users WHERE expired_segment > to_timestamp(%d)`
	// The API refuses an expiry before the year 2000. An earlier expiry is exported as the start of that year, which has passed
	// as well.
	sqlAll = `SELECT id, segment, greatest(expired_segment, '2000-01-01Z') FROM users`
)

// batchRows is how many rows of the whole table are checked at once.
const batchRows = 10_000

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
	found := make(map[string]int64) // 1 for a segment that has members
	for _, title := range x.query.Expr.Titles {
		var rows int64
		const sql = `SELECT count(*) FROM (SELECT FROM users WHERE segment = $1 AND expired_segment > now() LIMIT 1) AS one`
		if err := tx.QueryRow(ctx, sql, pgx.QueryExecModeExec, title).Scan(&rows); err != nil {
			return fmt.Errorf("looking for members of %q: %w", title, err)
		}
		found[title] = rows
	}
	return x.noteEmpty(found)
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
	return memberlists.RequireWhole(ctx, tx, x.query.Expr.Titles)
}

// writeUsers returns how many users the audience had.
func (x *exporter) writeUsers(ctx context.Context, tx pgx.Tx, to io.Writer) (n int, err error) {
	encoder := lineEncoder(to)
	write := func(user client.Membership) error { return encoder.Encode(lineOf(user)) }
	if x.CSV {
		row, err := beginCSV(to, x.ForSpreadsheets, source.AudienceColumns...)
		if err != nil {
			return 0, err
		}
		write = func(user client.Membership) error { return row(user.Expiry, user.ID) }
	}
	err = memberlists.Each(ctx, tx, x.query, x.view, func(id []byte, until int64) error {
		n++
		return write(client.Membership{ID: string(id), Expiry: client.UnixSeconds(until)})
	})
	return n, err
}

// writeMemberships returns how many memberships there were.
func (x *exporter) writeMemberships(ctx context.Context, tx pgx.Tx, to io.Writer) (n int, err error) {
	encode := writeLines(to)
	if x.CSV {
		if encode, err = writeCSV(to, x.ForSpreadsheets); err != nil {
			return 0, err
		}
	}
	write := func(r compare.Row) error {
		n++
		return encode(source.Found{Membership: client.Membership{ID: r.ID, Segment: r.Segment, Expiry: client.UnixSeconds(r.Expiry)}})
	}
	if x.NoWait {
		err = x.eachRow(ctx, tx, write)
	} else {
		err = x.eachCheckedRow(ctx, tx, write)
	}
	return n, err
}

// eachCheckedRow is [exporter.eachRow] without the rows that the cluster contradicts.
func (x *exporter) eachCheckedRow(ctx context.Context, tx pgx.Tx, take func(compare.Row) error) error {
	table, err := memberlists.NewTable(ctx, x.view, &x.memory.lookups)
	if err != nil {
		return err
	}
	var batch []compare.Row
	flush := func() error {
		rows := batch
		batch = batch[:0]
		return table.Check(ctx, rows, func(r compare.Row, confirmed bool) error {
			if !confirmed && !x.All {
				return nil
			}
			return take(r)
		})
	}
	err = x.eachRow(ctx, tx, func(r compare.Row) error {
		if batch = append(batch, r); len(batch) < batchRows {
			return nil
		}
		return flush()
	})
	if err == nil {
		err = flush()
	}
	if err != nil {
		return err
	}
	x.memory.Withheld(table.Withheld())
	return table.Audit(ctx, x.All, x.memory.replacedSinceSnapshot)
}

// eachRow reads the table in the order of its IDs and titles.
func (x *exporter) eachRow(ctx context.Context, tx pgx.Tx, take func(compare.Row) error) error {
	sql := fmt.Sprintf(sqlLive, x.view.At)
	if x.All {
		sql = sqlAll
	}
	table := source.Table{DSN: x.DSN, Query: sql, Zone: time.UTC}
	return table.Sorted(ctx, tx, nil, func(f source.Found) error {
		if f.Problem != "" {
			return fmt.Errorf("%s: %s", f.Place, f.Problem)
		}
		return take(compare.Row{ID: f.ID, Segment: f.Segment, Expiry: int64(f.Expiry)})
	})
}
