package pgsink

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
)

// Fork is where a shard's log parts from that of a cluster which it was restored or recovered from.
type Fork struct {
	Incarnation string // of that cluster
	Index       uint64 // of the last entry that both have
}

// inheritCursor returns where the stream's cursor begins if the database has none: as far as the latest
// ancestor has come, up to the fork. So nothing is copied twice. A database that is set back to before the
// restore has lost the stream's cursor, and gets it anew from here.
func (r *run) inheritCursor(ctx context.Context) (_ place, aside *string, _ error) {
	const sql = `SELECT index, ` + pglayout.SQLAside + `, (SELECT coalesce(max(index), 0) FROM headcount_cursor WHERE shard = $1 AND updated_at > c.updated_at)
		FROM headcount_cursor c WHERE shard = $1 AND incarnation = $2
		AND NOT EXISTS (SELECT FROM headcount_cursor WHERE shard = $1 AND incarnation = $3)`
	for _, fork := range r.forks {
		var theirs, later place // the second is that of a cluster which has copied since, such as an earlier restore
		var a pglayout.Aside
		err := r.sink.queryRow(ctx, sql, int32(r.stream.Shard), fork.Incarnation, r.stream.Incarnation).Scan(&theirs, &aside, &later)
		if err == nil {
			a, err = pglayout.ParseAside(theirs, aside)
		}
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			continue
		case err != nil:
			return 0, nil, fmt.Errorf("read the cursor from before the restore: %w", err)
		case a.Through > fork.Index || theirs < 0 && theirs.Index() == fork.Index:
			r.reportAhead(Gap{From: fork.Index, To: a.Through})
			a = a.Until(fork.Index)
			return a.Cursor(), a.Text(), nil
		case later.Index() > fork.Index:
			r.reportAhead(Gap{From: fork.Index, To: later.Index()})
		}
		return theirs, a.Text(), nil
	}
	return 0, nil, nil
}
