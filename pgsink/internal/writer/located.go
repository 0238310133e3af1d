package writer

import (
	"context"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"headcount/pgsink/internal/batch"
)

const (
	// sqlByLocation rules out the plans that compare each row with each location, or with each ID.
	sqlByLocation = `SELECT set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true), set_config('work_mem', '16MB', true)`

	// sqlDeleteLocated checks the keys, because a row may have moved, and another may be in its place. Their odd form keeps PostgreSQL
	// from the indexes, and makes it hash the IDs. It finds no row in a partitioned table, where each location is in every partition.
	sqlDeleteLocated = `
DELETE FROM ONLY users WHERE ctid = ANY ($1::text::tid[]) AND segment || '' = $2::text AND (id IN (SELECT unnest($3::text[]))) IS TRUE`

	sqlHasQuarantine = `SELECT EXISTS (SELECT FROM quarantine)`
)

// deleteLocated deletes rows where they were last seen, which takes a quarter of the time of finding them by their keys. If that
// misses one, it deletes them all again by their keys.
func (t *transaction) deleteLocated(ctx context.Context, r batch.Rows) error {
	var deleted int64
	var hasQuarantine bool
	t.pending.Queue(sqlByLocation)
	t.pending.Queue(sqlDeleteLocated, tidArray(r.Locations), r.Segments[0], r.IDs).Exec(func(done pgconn.CommandTag) error {
		deleted = done.RowsAffected()
		return nil
	})
	t.pending.Queue(sqlHasQuarantine).QueryRow(func(row pgx.Row) error { return row.Scan(&hasQuarantine) })
	if err := t.send(ctx); err != nil {
		return err
	}
	if hasQuarantine {
		t.queue(cleanup(r))
	}
	if deleted < int64(r.Len()) {
		t.queue(t.w.statement(r))
	}
	return nil
}

// tidArray returns the locations as the text of an array, which passes a connection pooler too.
func tidArray(locations []batch.Location) string {
	text := append(make([]byte, 0, len(locations)*len(`"(1000000,100)",`)), '{')
	for i, l := range locations {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendInt(append(text, `"(`...), int64(l>>16), 10)
		text = strconv.AppendInt(append(text, ','), int64(l&0xffff), 10)
		text = append(text, `)"`...)
	}
	return string(append(text, '}'))
}
