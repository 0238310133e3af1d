package pgsink

import (
	"context"
	"fmt"
	"time"
)

const parentsEvery = 250 * time.Millisecond

// awaitParents waits until PostgreSQL has what the shards that this one was split from had of its users. The
// stream gets its cursor only then. So a database that is set back to before that lacks the cursor, the next flush
// is fenced, and the stream waits here again.
func (r *run) awaitParents(ctx context.Context) error {
	defer r.sink.stats.waits(r.stream, "")
	for shard, index := range r.outbox.After() {
		for looks := 1; ; looks++ {
			theirs, err := r.peekCursor(ctx, shard)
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
			sleep(ctx, parentsEvery)
		}
	}
	return nil
}

const sqlPeekCursor = `SELECT coalesce(max(index), 0) FROM headcount_cursor WHERE incarnation = $1 AND shard = $2`

// peekCursor reads a shard's cursor without locking or writing anything; 0 if there is none.
func (r *run) peekCursor(ctx context.Context, shard uint32) (cursor place, err error) {
	err = r.sink.roundTrip(ctx, func(ctx context.Context) error {
		return r.sink.queryRow(ctx, sqlPeekCursor, r.stream.Incarnation, int32(shard)).Scan(&cursor)
	})
	return cursor, err
}
