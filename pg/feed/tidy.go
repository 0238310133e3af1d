package feed

import (
	"context"
	"time"
)

const daysKept = 90

// sqlClear deletes timers of a watch that has ended, and at last the watch.
const sqlClear = `
WITH w AS MATERIALIZED (SELECT number FROM headcount_watches WHERE segment IS NULL LIMIT 1),
timers AS (
    DELETE FROM headcount_timers WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM headcount_timers WHERE watch = (TABLE w) AND due >= 0 ORDER BY due LIMIT $1))
    RETURNING 1
), watch AS (DELETE FROM headcount_watches WHERE number = (TABLE w) AND NOT EXISTS (TABLE timers))
SELECT EXISTS (TABLE w)`

const (
	sqlPurge = `
WITH oldest AS (
    SELECT * FROM headcount_changes WHERE what = 'erased' AND id IS NOT NULL ORDER BY number LIMIT $1
), erasures AS (
    SELECT id, segment, max(number) AS number FROM oldest
    WHERE number <= (SELECT max(number) FROM oldest WHERE stored < $2) GROUP BY id, segment
), purged AS (
    UPDATE headcount_changes SET id = NULL WHERE number = ANY (ARRAY(
        SELECT c.number FROM erasures AS e, LATERAL (SELECT * FROM headcount_changes WHERE id = e.id OFFSET 0) AS c
        WHERE c.segment = e.segment AND c.number <= e.number))
    RETURNING number
), noted AS (
    UPDATE headcount_feed SET purged = (SELECT max(number) FROM purged) WHERE purged < (SELECT max(number) FROM purged)
)
SELECT EXISTS (TABLE erasures)`

	sqlTrim = `
WITH old AS (
    DELETE FROM headcount_changes
    WHERE number < (SELECT min(number) FROM headcount_changes) + $1::bigint
      AND (stored < $2 OR number <= (SELECT tail FROM headcount_feed))
    RETURNING number, stamp
), noted AS (
    UPDATE headcount_feed SET tail = number, tail_stamp = stamp, tail_is_gap = false
    FROM (TABLE old ORDER BY number DESC LIMIT 1) AS last WHERE tail < number
)
SELECT EXISTS (TABLE old)`

	// The last day of a segment stays: see sqlRemember.
	sqlTrimDays = `
WITH old AS (DELETE FROM headcount_change_days AS d WHERE at <= $1 AND at < (SELECT max(at) FROM headcount_change_days WHERE segment = d.segment))
SELECT true`
)

// tidy deletes what is old. It works in rounds, so that a reader has time to get away from the oldest events.
//
// An erased ID must stay for readers as long as it may, so it is purged only in the last hour of cluster.purge_within, or in the
// second half if that is shorter. No hash of it remains.
func (mt *maintainer) tidy(ctx context.Context) error {
	c := mt.Cluster.Facts()
	margin := min(c.PurgeWithin/2, 3600)
	if time.Since(mt.tidied) < min(mt.o.Keep/10, time.Duration(margin)*time.Second/3) {
		return nil
	}
	if !c.Certain {
		return errDoubt
	}
	if err := mt.repeat(ctx, sqlPurge, c.Now-c.PurgeWithin+margin); err != nil {
		return err
	}
	if err := mt.repeat(ctx, sqlTrim, c.Now-int64(mt.o.Keep.Seconds())); err != nil {
		return err
	}
	mt.tidied = time.Now()
	_, err := mt.do(ctx, sqlTrimDays, c.Now-daysKept*86400)
	return err
}
