package compare

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/cluster"
	"headcount/internal/record"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// Copy is the [Table] for the table users in a cluster's own database. It reads each page in a short transaction.
type Copy struct {
	Start       func(context.Context) (pgx.Tx, error) // begins a transaction with a snapshot
	Incarnation string

	last     *Row   // that Next has returned
	greatest string // the ID that sorted last when the first page was read
}

// Somebody else may have written an expiry that has a fraction or is infinite.
var sqlRows = fmt.Sprintf(`SELECT id, segment, ceil(greatest(0, least(date_part('epoch', expired_segment), %d)))::bigint FROM users `, int64(record.Never))

// Next implements [Table]. It stops at the ID that was greatest when the scan began. Otherwise new users with ascending IDs could
// prolong the scan forever.
func (c *Copy) Next(ctx context.Context) ([]Row, error) {
	tx, err := c.Start(ctx)
	if err != nil {
		return nil, err
	}
	defer pgurl.End(tx.Rollback)
	after, arguments := ``, []any{PageRows}
	if c.last != nil {
		after, arguments = `WHERE (id, segment) > ($2, $3) AND id <= $4`, append(arguments, c.last.ID, c.last.Segment, c.greatest)
	} else if err := tx.QueryRow(ctx, `SELECT coalesce(max(id), '') FROM users`, pgx.QueryExecModeExec).Scan(&c.greatest); err != nil {
		return nil, fmt.Errorf("reading the table: %w", err)
	}
	rows, err := readRows(ctx, tx, after+` ORDER BY id, segment LIMIT $1`, arguments...)
	if len(rows) > 0 {
		c.last = new(rows[len(rows)-1])
	}
	return rows, err
}

func readRows(ctx context.Context, tx pgx.Tx, which string, arguments ...any) (all []Row, _ error) {
	var r Row
	rows, _ := tx.Query(ctx, sqlRows+which, append([]any{pgx.QueryExecModeExec}, arguments...)...) // the rows have the error too
	if _, err := pgx.ForEachRow(rows, []any{&r.ID, &r.Segment, &r.Expiry}, func() error { all = append(all, r); return nil }); err != nil {
		return nil, fmt.Errorf("reading the table: %w", err)
	}
	return all, nil
}

// Begin implements [Table].
func (c *Copy) Begin(ctx context.Context) (Snapshot, error) {
	tx, err := c.Start(ctx)
	if err != nil {
		return nil, err
	}
	s := copySnapshot{tx: tx, cursors: make([]uint64, cluster.ShardsMax)}
	has, err := pglayout.ReadCopy(ctx, tx, c.Incarnation)
	if err != nil {
		s.Close()
		return nil, err
	}
	for shard := range s.cursors {
		s.cursors[shard] = has.Progress[uint32(shard)].Reached()
	}
	s.held = has.Progress.Held()
	return s, nil
}

type copySnapshot struct {
	tx      pgx.Tx
	cursors []uint64
	held    []string
}

func (s copySnapshot) Cursors() []uint64 { return s.cursors }

func (s copySnapshot) Close() { pgurl.End(s.tx.Rollback) }

func (s copySnapshot) Rows(ctx context.Context, ids []string) ([]Row, error) {
	return readRows(ctx, s.tx, `WHERE id = ANY ($1::text[]) ORDER BY id, segment`, ids)
}

func (s copySnapshot) Counts(ctx context.Context, at int64) (map[string]int64, error) {
	var title string
	var count int64
	counts := make(map[string]int64)
	rows, _ := s.tx.Query(ctx, `SELECT segment, count(*) FROM users WHERE expired_segment > to_timestamp($1::bigint) GROUP BY segment`, pgx.QueryExecModeExec, at)
	if _, err := pgx.ForEachRow(rows, []any{&title, &count}, func() error { counts[title] = count; return nil }); err != nil {
		return nil, fmt.Errorf("counting in PostgreSQL: %w", err)
	}
	return counts, nil
}
