package pgsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
	"headcount/internal/wait"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/outbox"
	"headcount/pgsink/internal/writer"
)

// Fork is where a shard's log parts from that of a cluster which it was restored or recovered from.
type Fork struct {
	Incarnation string // of that cluster
	Index       uint64 // of the last entry that both have
}

// openCursor reads the stream's cursor, or creates it where its ancestors have left off.
func (r *run) openCursor(ctx context.Context) error {
	held, err := r.awaitParents(ctx, r.writer.KeepsRecords())
	if err != nil {
		return err
	}
	first, err := r.inheritCursor(ctx)
	if err != nil {
		return fmt.Errorf("take over the cursor from before the restore: %w", err)
	}
	if held != nil && first.At == 0 {
		job := pglayout.Job{Entry: pglayout.ParentsEntry, Titles: held, Parents: true}
		first = writer.With(pglayout.Aside{Through: job.Entry, Jobs: []pglayout.Job{job}})
	}
	return r.writer.Cursor.Open(ctx, first)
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

// inheritCursor returns where the stream's cursor begins if the database has none: as far as the latest ancestor, or an
// earlier restore of it, has come, up to the fork. So nothing is copied twice. A database that is set back to before the
// restore has lost the stream's cursor, and gets it anew from here.
func (r *run) inheritCursor(ctx context.Context) (first writer.Position, _ error) {
	for before, fork := range r.forks {
		var later uint64
		var aside *string
		arguments := []any{int32(r.stream.Shard), fork.Incarnation, r.stream.Incarnation, int64(fork.Index)}
		err := r.sink.db.Get(ctx, database.SQL(sqlInherit, arguments...), &first.At, &aside, &later)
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
		inherited := uint64(max(int(r.revision/forkGap)-before, 0)) * forkGap // no replacement of that ancestor has a higher number
		if a := first.Aside; a.Through > fork.Index || first.At < 0 && first.At.Index() == fork.Index {
			r.reportAhead(Gap{From: fork.Index, To: a.Through})
			first, repeats = writer.With(a.Until(fork.Index)), outbox.Repeats{After: fork.Index, Number: inherited}
		} else if later > fork.Index {
			r.reportAhead(Gap{From: fork.Index, To: later})
		}
		if later > fork.Index { // that cluster may have dropped any draft
			repeats = outbox.Repeats{Number: inherited}
		}
		return first, errors.Join(r.sink.db.Get(ctx, database.SQL(sqlNoteFork, arguments...), nil), r.sink.db.Get(ctx, r.noteRepeats(repeats), nil))
	}
	return writer.After(0), nil
}

const parentsEvery = 250 * time.Millisecond

// awaitParents waits until PostgreSQL has what the shards that this one was split from had of its users. If it overtakes
// their jobs, it returns the segments of these. The stream gets its cursor only then. So a database that is set back to before
// that lacks the cursor, the next flush is fenced, and the stream waits here again.
func (r *run) awaitParents(ctx context.Context, overtakes bool) (held []string, _ error) {
	defer r.sink.stats.waits(r.stream, "")
	for shard, index := range r.outbox.After() {
		for looks := 1; ; looks++ {
			theirs, err := r.writer.Cursor.Peek(ctx, shard)
			if err != nil {
				return nil, fmt.Errorf("read the cursor of shard %d, which this one was split from: %w", shard, err)
			}
			titles := theirs.Until(index).Held()
			if theirs.Through >= index && (titles == nil || overtakes) {
				held = append(held, titles...)
				break
			}
			r.sink.stats.waits(r.stream, fmt.Sprintf("shard %d must first copy the writes from before the split", shard))
			if looks%int(time.Minute/parentsEvery) == 0 {
				r.logger.Warn("the copy waits for that of the shard which this one was split from", "parent", shard, "cursor", theirs.Through, "until", index)
			}
			wait.Pause(ctx, parentsEvery)
		}
	}
	slices.Sort(held)
	return slices.Compact(held), nil
}
