package pglayout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// Copy describes a snapshot of the database: how far each shard has been copied, and whether writes are missing.
type Copy struct {
	Progress    Progress // empty if the cluster has never copied here
	HalfChanged bool     // a segment is being emptied or replaced, and only a part of it is done

	// A gap says that the database has lost writes of a shard that cannot be copied again, whichever cluster has noted it.
	Gaps      []string  // their IDs, which have no comma; a further gap of a shard changes its ID
	GapShards []int     // in order
	LatestGap time.Time // by the database's clock
}

// Progress says, by shard, how far the cluster's logs have been copied in a snapshot of the database.
type Progress map[uint32]Position

// Position is how far one shard's log has been copied in a snapshot of the database. Its indexes differ while a large segment is
// being changed.
type Position struct {
	Done     uint64    // the snapshot has everything up to here
	Begun    uint64    // it has nothing after this, except later expiries of unexpired rows
	Through  uint64    `json:",omitempty"` // it has all but the segments Held up to here, if this is after Done
	Held     []string  `json:"-" codec:"-"`
	Moved    time.Time `json:"-" codec:"-"` // by the last flush, which may have been a piece of an entry
	Resynced uint64    `json:"-" codec:"-"` // see [SQLNoteResync]
}

// Reached returns the index up to which the snapshot has the segments that are not held.
func (p Position) Reached() uint64 { return max(p.Done, p.Through) }

// Held returns the segments that any shard has set aside. The snapshot may have any part of their changes.
func (p Progress) Held() (titles []string) {
	for _, at := range p {
		titles = append(titles, at.Held...)
	}
	return titles
}

const (
	// SQLNoteGap takes an incarnation, a shard and an index. It leaves a row whose shard is -1 minus the given shard. The row is
	// in the table of the cursors because every schema has that table, and every node may write there. Earlier releases pass it
	// over.
	SQLNoteGap = `
INSERT INTO headcount_cursor (incarnation, shard, index) VALUES ($1, -1 - $2::integer, $3)
ON CONFLICT (incarnation, shard) DO UPDATE SET index = excluded.index, updated_at = now()`

	// SQLNoteResync takes the same arguments as [SQLNoteGap]. What a resync loads is in no outbox, so a database that goes back
	// to before it has a gap. The cursors do not show that: they may be those of a log that the cluster has lost. This row does.
	// It is older than any cursor, so nobody takes its incarnation for the latest.
	SQLNoteResync = `
INSERT INTO headcount_cursor VALUES ($1::text || ' resynced', $2::integer, $3, 'epoch')
ON CONFLICT (incarnation, shard) DO UPDATE SET index = excluded.index`

	// SQLHoldCursors waits for the flushes that have moved their cursors, and holds up all others until the commit.
	SQLHoldCursors = `LOCK TABLE headcount_cursor IN SHARE MODE`

	sqlGapID = `concat_ws(' ', incarnation, shard, index, date_part('epoch', updated_at - 'epoch')::numeric)` // no setting changes it

	sqlCopy = `
SELECT shard, index, updated_at, ` + sqlGapID + `, ` + SQLAside + `,
    (SELECT coalesce(max(index), 0) FROM headcount_cursor WHERE incarnation = $1::text || ' resynced' AND shard = c.shard)
FROM headcount_cursor AS c WHERE incarnation = $1 OR shard < 0 ORDER BY shard DESC`
)

// ReadCopy returns how far the cluster with this incarnation has been copied in the transaction's snapshot.
func ReadCopy(ctx context.Context, tx pgx.Tx, incarnation string) (Copy, error) {
	c := Copy{Progress: make(Progress)}
	var shard int
	var cursor, resynced Cursor
	var moved time.Time
	var id string
	var text *string
	rows, _ := tx.Query(ctx, sqlCopy, pgx.QueryExecModeExec, incarnation) // the rows have the error too
	_, err := pgx.ForEachRow(rows, []any{&shard, &cursor, &moved, &id, &text, &resynced}, func() error {
		switch done := cursor.Index(); {
		case shard < 0:
			c.Gaps, c.GapShards = append(c.Gaps, id), slices.Compact(append(c.GapShards, -1-shard))
			if moved.After(c.LatestGap) {
				c.LatestGap = moved
			}
		case cursor < 0:
			a, err := ParseAside(cursor, text)
			c.Progress[uint32(shard)], c.HalfChanged = Position{done, max(done+1, a.Through), a.Through, a.Held(), moved, resynced.Index()}, true
			return err
		default:
			c.Progress[uint32(shard)] = Position{Done: done, Begun: done, Moved: moved, Resynced: resynced.Index()}
		}
		return nil
	})
	if err != nil {
		return Copy{}, fmt.Errorf("reading the cursors in PostgreSQL: %w", err)
	}
	return c, nil
}

// CloseGaps deletes the records of the gaps with these IDs. A gap that has arisen since the IDs were read stays recorded.
//
// It also deletes the notes of lifted suppressions. A gap may have had a later suppression, which a resync must not lift.
func CloseGaps(ctx context.Context, tx pgx.Tx, ids []string) (closed int64, _ error) {
	tag, err := tx.Exec(ctx, `DELETE FROM headcount_cursor WHERE shard < 0 AND `+sqlGapID+` = ANY($1::text[])`, pgx.QueryExecModeExec, ids)
	if tag.RowsAffected() == 0 {
		return 0, err
	}
	var hasLifts bool
	err = tx.QueryRow(ctx, `SELECT to_regclass('headcount_suppressions') IS NOT NULL`, pgx.QueryExecModeExec).Scan(&hasLifts)
	if hasLifts {
		_, err = tx.Exec(ctx, `DELETE FROM headcount_suppressions WHERE until = '-infinity'`, pgx.QueryExecModeExec)
	}
	return tag.RowsAffected(), err
}

// LastIncarnation returns the incarnation of the cluster that has copied last, or "". Earlier incarnations may have left their
// cursors anywhere.
func LastIncarnation(ctx context.Context, tx pgx.Tx) (incarnation string, err error) {
	const sql = `SELECT coalesce((SELECT incarnation FROM headcount_cursor WHERE NOT ` + sqlIsSeat + ` ORDER BY updated_at DESC LIMIT 1), '')`
	err = tx.QueryRow(ctx, sql, pgx.QueryExecModeExec).Scan(&incarnation)
	return incarnation, err
}

// Privilege reports whether the database has the table of the cursors, and whether the role has a privilege on that table.
func Privilege(ctx context.Context, tx pgx.Tx, name string) (exists, granted bool, err error) {
	const sql = `SELECT t IS NOT NULL, coalesce(has_table_privilege(t, $1::text), false) FROM to_regclass('headcount_cursor') AS t`
	err = tx.QueryRow(ctx, sql, pgx.QueryExecModeExec, name).Scan(&exists, &granted)
	return exists, granted, err
}
