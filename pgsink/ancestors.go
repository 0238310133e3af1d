package pgsink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
	"headcount/internal/wait"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/writer"
)

// Fork is where a shard's log parts from that of a cluster which it was restored or recovered from.
type Fork struct {
	Incarnation string // of that cluster
	Index       uint64 // of the last entry that both have
}

// openCursor reads the stream's cursor, or creates it where its ancestors have left off.
func (r *run) openCursor(ctx context.Context) error {
	if err := r.awaitParents(ctx); err != nil {
		return err
	}
	first, err := r.inheritCursor(ctx)
	if err != nil {
		return err
	}
	return r.writer.Cursor.Open(ctx, first)
}

// inheritCursor returns where the stream's cursor begins if the database has none: as far as the latest
// ancestor has come, up to the fork. So nothing is copied twice. A database that is set back to before the
// restore has lost the stream's cursor, and gets it anew from here.
func (r *run) inheritCursor(ctx context.Context) (writer.Position, error) {
	const sql = `SELECT index, ` + pglayout.SQLAside + `, (SELECT coalesce(max(index), 0) FROM headcount_cursor WHERE shard = $1 AND updated_at > c.updated_at)
		FROM headcount_cursor c WHERE shard = $1 AND incarnation = $2
		AND NOT EXISTS (SELECT FROM headcount_cursor WHERE shard = $1 AND incarnation = $3)`
	for _, fork := range r.forks {
		var theirs, later pglayout.Cursor // the second is that of a cluster which has copied since, such as an earlier restore
		var aside *string
		var a pglayout.Aside
		err := r.sink.db.Get(ctx, database.SQL(sql, int32(r.stream.Shard), fork.Incarnation, r.stream.Incarnation), &theirs, &aside, &later)
		if err == nil {
			a, err = pglayout.ParseAside(theirs, aside)
		}
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			continue
		case err != nil:
			return writer.Position{}, fmt.Errorf("read the cursor from before the restore: %w", err)
		case a.Through > fork.Index || theirs < 0 && theirs.Index() == fork.Index:
			r.reportAhead(Gap{From: fork.Index, To: a.Through})
			return writer.With(a.Until(fork.Index)), nil
		case later.Index() > fork.Index:
			r.reportAhead(Gap{From: fork.Index, To: later.Index()})
		}
		return writer.Position{At: theirs, Aside: a}, nil
	}
	return writer.After(0), nil
}

const parentsEvery = 250 * time.Millisecond

// awaitParents waits until PostgreSQL has what the shards that this one was split from had of its users. The
// stream gets its cursor only then. So a database that is set back to before that lacks the cursor, the next flush
// is fenced, and the stream waits here again.
func (r *run) awaitParents(ctx context.Context) error {
	defer r.sink.stats.waits(r.stream, "")
	for shard, index := range r.outbox.After() {
		for looks := 1; ; looks++ {
			theirs, err := r.writer.Cursor.Peek(ctx, shard)
			if err != nil {
				return fmt.Errorf("read the cursor of shard %d, which this one was split from: %w", shard, err)
			}
			if theirs.Index() >= index {
				break
			}
			r.sink.stats.waits(r.stream, fmt.Sprintf("shard %d must first copy the writes from before the split", shard))
			if looks%int(time.Minute/parentsEvery) == 0 {
				r.logger.Warn("the copy waits for that of the shard which this one was split from", "parent", shard, "cursor", theirs.Index(), "until", index)
			}
			wait.Pause(ctx, parentsEvery)
		}
	}
	return nil
}
