package pgsink

import (
	"context"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
	"headcount/internal/pgurl"
	"headcount/internal/resync"
)

// resyncing is an [Outbox] of a cluster that may have had a resync.
type resyncing interface {
	// Resynced returns the index that [resync.Database.NoteResync] has noted for the shard; 0: none.
	Resynced() uint64
}

const sqlNoteGapAndResync = `WITH gap AS (` + pglayout.SQLNoteGap + `)` + pglayout.SQLNoteResync

// NoteResync implements [resync.Database].
func (r reader) NoteResync(ctx context.Context, at resync.Mark) error {
	return r.read(ctx, at, func(pgx.Tx, pglayout.Copy) error { // that is, while it still has the mark
		return r.pool.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) (err error) {
			for shard := 0; shard < len(at.Indexes) && err == nil; shard++ {
				_, err = tx.Exec(ctx, pglayout.SQLNoteResync, at.Incarnation, int32(shard), int64(at.Indexes[shard]))
			}
			return err
		})
	})
}

// lostResync returns the index of the last resync if the database is from before that, and otherwise 0.
func (r *run) lostResync(ctx context.Context) (uint64, error) {
	cluster, ok := r.outbox.(resyncing)
	if !ok || cluster.Resynced() == 0 {
		return 0, nil
	}
	index := cluster.Resynced() // before the note is read, which is written first
	var has pglayout.Copy
	err := r.sink.roundTrip(ctx, func(ctx context.Context) error {
		return r.sink.pool.Transact(ctx, pgurl.Tx{Snapshot: true}, func(tx pgx.Tx) (err error) {
			has, err = pglayout.ReadCopy(ctx, tx, r.stream.Incarnation)
			return err
		})
	})
	if err != nil || has.Progress[r.stream.Shard].Resynced >= index {
		return 0, err
	}
	return index, nil
}
