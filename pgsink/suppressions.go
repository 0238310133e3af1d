package pgsink

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
)

// A suppression is an erasure with an expiry. The flush that erases the user also stores the user's hash, so that the
// suppression outlives the cluster, and is set back and refilled with the rows. It never goes to the quarantine,
// which has plain IDs.

// hashing is an [Outbox] whose suppressions are kept.
type hashing interface {
	// HashKey returns the cluster's.
	HashKey() [16]byte
	// HasOlderNodes reports whether a node says that it runs a program that does not keep suppressions.
	HasOlderNodes() bool
}

// suppressions has, by user ID, until when. The later expiry wins.
type suppressions map[string]int64

func isSuppression(r fsm.Record) bool { return r.Op == fsm.OpErase && r.Expiry > 0 }

// admitSuppressions makes sure that the database can take those of a batch. If it must not be migrated yet, they become
// plain erasures, as they do when an older node leads.
func (r *run) admitSuppressions(ctx context.Context, b batch) error {
	if !slices.ContainsFunc(b.records, isSuppression) {
		return nil
	}
	if cluster, ok := r.outbox.(hashing); ok {
		needed := versionSuppressions
		if cluster.HasOlderNodes() {
			needed = versionReleased
		}
		if err := r.sink.ensureMigrated(ctx, needed); err != nil || r.sink.schema.has(versionSuppressions) {
			return err
		}
		r.logger.Warn("users are suppressed in the cluster, but PostgreSQL keeps no suppressions until all nodes are upgraded: repeat them then")
	}
	for i := range b.records {
		if isSuppression(b.records[i]) {
			b.records[i].Expiry = 0
		}
	}
	return nil
}

// fingerprintOf names a hash key without revealing it.
func fingerprintOf(hashKey [16]byte) []byte {
	sum := sha256.Sum256(hashKey[:])
	return sum[:8]
}

const (
	sqlHashKey = `INSERT INTO headcount_hash_keys (fingerprint, hash_key) VALUES ($1, $2) ON CONFLICT DO NOTHING`

	sqlSuppress = `
INSERT INTO headcount_suppressions AS s (fingerprint, user_hash, until)
SELECT $1, k.hash, to_timestamp(k.expiry) FROM unnest($2::bytea[], $3::bigint[]) AS k (hash, expiry)
ON CONFLICT (fingerprint, user_hash) DO UPDATE SET until = excluded.until WHERE excluded.until > s.until`

	// untilMax is in the year 9999. Wide buckets reach further than a timestamptz does.
	untilMax = 253_402_300_799
)

// queueSuppressions adds the statements that store the suppressions of a flush.
func (f flush) queueSuppressions(to *pgx.Batch) {
	if len(f.work.suppressions) == 0 {
		return
	}
	fingerprint := fingerprintOf(f.hashKey)
	to.Queue(sqlHashKey, fingerprint, f.hashKey[:])
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(f.work.suppressions)), min(f.rowsMax, pieceRows)) {
		hashes, expiries := make([][]byte, len(ids)), make([]int64, len(ids))
		for i, id := range ids {
			hash := fsm.HashUser(f.hashKey, []byte(id))
			hashes[i], expiries[i] = hash[:], min(f.work.suppressions[id], untilMax)
		}
		to.Queue(sqlSuppress, fingerprint, hashes, expiries)
	}
}

// A row that is renewed meanwhile stays: PostgreSQL looks at the outer condition again once it has the lock.
const sqlExpireSuppressions = `
DELETE FROM headcount_suppressions WHERE until < least(now(), to_timestamp($2::bigint))
AND ctid = ANY (ARRAY(SELECT ctid FROM headcount_suppressions WHERE until < least(now(), to_timestamp($2::bigint)) LIMIT $1))`

// expireSuppressions deletes those that are over, soon after a leadership begins and then every
// [Options.RetentionEvery], until ctx ends.
func (s *Sink) expireSuppressions(ctx context.Context, logger *slog.Logger) {
	for sleep(ctx, min(time.Minute, s.o.RetentionEvery)); ctx.Err() == nil; sleep(ctx, s.o.RetentionEvery) {
		err := s.expireSuppressionsOnce(ctx)
		if err != nil && ctx.Err() == nil {
			logger.Warn("suppressions that are over were not all deleted from PostgreSQL; they will be", "err", err)
		}
	}
}

func (s *Sink) expireSuppressionsOnce(ctx context.Context) error {
	var more bool
	err := s.roundTrip(ctx, func(ctx context.Context) error {
		return s.queryRow(ctx, `SELECT to_regclass('headcount_suppressions') IS NOT NULL`).Scan(&more)
	})
	for more && err == nil {
		err = s.roundTrip(ctx, func(ctx context.Context) error {
			deleted, err := s.exec(ctx, sqlExpireSuppressions, revisePieceRows, s.feed.Facts().Now)
			more = deleted.RowsAffected() > 0
			return err
		})
	}
	return err
}
