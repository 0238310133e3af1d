package forks

import (
	"context"
	"fmt"

	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/outbox"
)

// A stream's [outbox.Repeats] take two rows. Like the row of a resync, these rows are older than any cursor.
const (
	sqlNoteRepeats = `
INSERT INTO headcount_cursor VALUES ($1::text || ' repeats', $2::integer, $3, 'epoch'), ($1 || ' repeats after', $2, $4, 'epoch')
ON CONFLICT (incarnation, shard) DO UPDATE SET index = excluded.index RETURNING true`

	sqlRepeats = `
SELECT coalesce(max(index) FILTER (WHERE incarnation = $1::text || ' repeats'), 0), coalesce(max(index) FILTER (WHERE incarnation = $1 || ' repeats after'), 0)
FROM headcount_cursor WHERE shard = $2`
)

// NoteRepeats returns the statement that stores the stream's repeats.
func (h Heir) NoteRepeats(repeats outbox.Repeats) database.Statement {
	return database.SQL(sqlNoteRepeats, h.Incarnation, int32(h.Shard), int64(repeats.Number), int64(repeats.After))
}

// ReadRepeats returns the stream's stored repeats, or the zero value if none are stored.
func (h Heir) ReadRepeats(ctx context.Context) (repeats outbox.Repeats, _ error) {
	if err := h.DB.Get(ctx, database.SQL(sqlRepeats, h.Incarnation, int32(h.Shard)), &repeats.Number, &repeats.After); err != nil {
		return repeats, fmt.Errorf("read which segment replacements PostgreSQL may have applied already: %w", err)
	}
	return repeats, nil
}
