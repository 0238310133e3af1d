package pgsink

import (
	"context"
	"fmt"

	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/outbox"
)

// A stream's [outbox.Repeats] take two rows. Like that of a resync, they are older than any cursor.
const (
	sqlNoteRepeats = `
INSERT INTO headcount_cursor VALUES ($1::text || ' repeats', $2::integer, $3, 'epoch'), ($1 || ' repeats after', $2, $4, 'epoch')
ON CONFLICT (incarnation, shard) DO UPDATE SET index = excluded.index RETURNING true`

	sqlRepeats = `
SELECT coalesce(max(index) FILTER (WHERE incarnation = $1::text || ' repeats'), 0), coalesce(max(index) FILTER (WHERE incarnation = $1 || ' repeats after'), 0)
FROM headcount_cursor WHERE shard = $2`
)

func (r *run) noteRepeats(repeats outbox.Repeats) database.Statement {
	return database.SQL(sqlNoteRepeats, r.stream.Incarnation, int32(r.stream.Shard), int64(repeats.Number), int64(repeats.After))
}

func (r *run) readRepeats(ctx context.Context) (repeats outbox.Repeats, _ error) {
	if err := r.sink.db.Get(ctx, database.SQL(sqlRepeats, r.stream.Incarnation, int32(r.stream.Shard)), &repeats.Number, &repeats.After); err != nil {
		return repeats, fmt.Errorf("read which replacements PostgreSQL may have had: %w", err)
	}
	return repeats, nil
}
