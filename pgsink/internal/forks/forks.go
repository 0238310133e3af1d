// Package forks finds where the copy goes on when a shard's log has parted from the log that the database has followed.
package forks

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglayout"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/outbox"
	"headcount/pgsink/internal/writer"
)

// Fork mirrors pgsink.Fork, which explains the fields.
type Fork struct {
	Incarnation string
	Index       uint64
}

// Heir identifies one shard of a cluster, with the earlier clusters from which that cluster was restored or recovered.
type Heir struct {
	DB          database.DB
	Incarnation string
	Shard       uint32
	Forks       []Fork // the latest first
	Revision    uint64 // of the cluster's document, when the leadership began
}

const (
	// sqlNoteFork tells a cluster that is restored later how much of an ancestor's log this one has.
	sqlNoteFork = `
INSERT INTO headcount_cursor VALUES ($3::text || ' from ' || $2::text, $1::integer, $4, 'epoch')
ON CONFLICT (incarnation, shard) DO UPDATE SET index = excluded.index RETURNING true`

	// sqlInherit returns the latest cursor on a log that has all of the ancestor's up to the fork, and how far any cluster has come that has
	// copied since.
	sqlInherit = `
SELECT index, ` + pglayout.SQLAside + `, (SELECT coalesce(max(CASE WHEN index < 0 THEN -index >> 16 ELSE index END), 0)
    FROM headcount_cursor WHERE shard = $1 AND updated_at > c.updated_at)
FROM headcount_cursor c WHERE shard = $1 AND NOT EXISTS (SELECT FROM headcount_cursor WHERE shard = $1 AND incarnation = $3)
AND (incarnation = $2 OR EXISTS (SELECT FROM headcount_cursor WHERE shard = $1 AND incarnation = c.incarnation || ' from ' || $2 AND index >= $4))
ORDER BY updated_at DESC LIMIT 1`

	// forkGap is what a restore adds to the revision.
	forkGap = 1 << 32
)

// Inherit returns where the stream's cursor begins if the database has no cursor for it: as far as the latest ancestor, or an
// earlier restore of it, has come, up to the fork. So nothing is copied twice. A database that is set back to before the
// restore has lost the stream's cursor, and gets it anew from here. Inherit calls ahead with the range of entries that only
// the database has.
func (h Heir) Inherit(ctx context.Context, ahead func(from, to uint64)) (first writer.Position, _ error) {
	for before, fork := range h.Forks {
		var later uint64
		var aside *string
		arguments := []any{int32(h.Shard), fork.Incarnation, h.Incarnation, int64(fork.Index)}
		err := h.DB.Get(ctx, database.SQL(sqlInherit, arguments...), &first.At, &aside, &later)
		if errors.Is(err, pgx.ErrNoRows) {
			continue
		}
		if err == nil {
			first.Aside, err = pglayout.ParseAside(first.At, aside)
		}
		if err != nil {
			return first, err
		}
		var repeats outbox.Repeats
		inherited := uint64(max(int(h.Revision/forkGap)-before, 0)) * forkGap // no replacement of that ancestor has a higher number
		if a := first.Aside; a.Through > fork.Index || first.At < 0 && first.At.Index() == fork.Index {
			ahead(fork.Index, a.Through)
			first, repeats = writer.With(a.Until(fork.Index)), outbox.Repeats{After: fork.Index, Number: inherited}
		} else if later > fork.Index {
			ahead(fork.Index, later)
		}
		if later > fork.Index { // that cluster may have dropped any draft
			repeats = outbox.Repeats{Number: inherited}
		}
		return first, errors.Join(h.DB.Get(ctx, database.SQL(sqlNoteFork, arguments...), nil), h.DB.Get(ctx, h.NoteRepeats(repeats), nil))
	}
	return writer.After(0), nil
}
