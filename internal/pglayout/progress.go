package pglayout

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Progress says, by shard, how far a snapshot has the cluster's logs.
type Progress map[uint32]Position

// Position is two indexes of a log. They differ in the middle of an entry that changes a large segment.
type Position struct{ Done, Begun uint64 }

// ReadProgress reads the cursors of a cluster, and whether the database has the note of a gap.
func ReadProgress(ctx context.Context, tx pgx.Tx, incarnation string) (p Progress, gap bool, _ error) {
	const stepBits = 16 // a negative cursor has the index of its entry above them
	p = make(Progress)
	var shard, index int64
	rows, _ := tx.Query(ctx, `SELECT shard, index FROM headcount_cursor WHERE incarnation = $1 OR shard < 0`, pgx.QueryExecModeExec, incarnation)
	_, err := pgx.ForEachRow(rows, []any{&shard, &index}, func() error {
		switch entry := uint64(-index) >> stepBits; {
		case shard < 0:
			gap = true
		case index < 0:
			p[uint32(shard)] = Position{entry - 1, entry}
		default:
			p[uint32(shard)] = Position{uint64(index), uint64(index)}
		}
		return nil
	})
	if err != nil {
		return nil, false, fmt.Errorf("reading the cursors in PostgreSQL: %w", err)
	}
	return p, gap, nil
}
