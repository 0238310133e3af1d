package writer

import (
	"crypto/sha256"
	"maps"
	"slices"

	"headcount/fsm"
)

// A suppression is an erasure with an expiry. The flush that erases the user also stores the user's hash, so that the
// suppression outlives the cluster, and is set back and refilled with the rows. It never goes to the quarantine,
// which has plain IDs.

// Fingerprint names a hash key without revealing it.
func Fingerprint(hashKey [16]byte) []byte {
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

func (t *transaction) queueSuppressions(until map[string]int64) {
	if len(until) == 0 {
		return
	}
	key := t.w.shard.HashKey
	t.pending.Queue(sqlHashKey, Fingerprint(key), key[:])
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(until)), t.w.pieceRows()) {
		hashes, expiries := make([][]byte, len(ids)), make([]int64, len(ids))
		for i, id := range ids {
			hash := fsm.HashUser(key, []byte(id))
			hashes[i], expiries[i] = hash[:], min(until[id], untilMax)
		}
		t.pending.Queue(sqlSuppress, Fingerprint(key), hashes, expiries)
	}
}
