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
	const sql = `SELECT coalesce(max(index), 0) FROM headcount_cursor WHERE incarnation = $1 AND shard = $2`
	for shard, index := range r.outbox.After() {
		var theirs place
		read := func(ctx context.Context) error {
			return r.sink.pool.QueryRow(ctx, sql, r.stream.Incarnation, int32(shard)).Scan(&theirs)
		}
		for looks := 1; ; looks++ {
			if err := r.sink.roundTrip(ctx, read); err != nil {
				return fmt.Errorf("read the cursor of shard %d, which this one was split from: %w", shard, err)
			}
			if theirs.index() >= index {
				break
			}
			if looks%int(time.Minute/parentsEvery) == 0 {
				r.logger.Warn("the copy waits for that of the shard which this one was split from", "parent", shard, "cursor", theirs.index(), "until", index)
			}
			sleep(ctx, parentsEvery)
		}
	}
	return nil
}
