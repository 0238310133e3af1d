package feed

import (
	"github.com/jackc/pgx/v5"

	"headcount/pg/pgurl"
)

// Recording holds the events and timers that one flush writes to the feed.
type Recording struct {
	earliest  int64 // the flush is fenced if the horizon has passed this time
	writes    bool  // it has events or timers
	arguments []any // of sqlRecord
}

const (
	sqlRecord = `SELECT headcount_record($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)`

	// sqlSharedLock takes the lock of headcount_lock_feed in shared mode.
	sqlSharedLock = `SELECT pg_advisory_xact_lock_shared('headcount_feed'::regclass::integer, 0)`
)

// sqlCheckHorizon fails as headcount_record does. It is a statement of its own, so that its snapshot is taken under the lock.
var sqlCheckHorizon = `SELECT ` + pgurl.Raise("ZHC01", `'expiries have overtaken this flush'`) + ` FROM headcount_feed WHERE horizon > $1`

// Queue adds the last statements before the COMMIT of the flush. stamp is [Facts.Stamp].
//
// A flush without events and timers, such as one of renewals, only needs the horizon to stay until its rows are visible.
// Such flushes share the lock.
func (r *Recording) Queue(b *pgx.Batch, stamp int64) {
	if r.writes {
		b.Queue(SQLRaise, stamp)
		b.Queue(sqlRecord, r.arguments...)
		return
	}
	b.Queue(`SET LOCAL lock_timeout = 0`) // as in headcount_lock_feed
	b.Queue(sqlSharedLock)
	pgurl.QueueCheck(b, sqlCheckHorizon, r.earliest)
}
