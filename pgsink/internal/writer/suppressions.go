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
//
// Lifting a suppression deletes its row, and leaves a note for good. A resync keeps the suppressions that only the cluster
// has, so without the note, a backup from before would bring the lifted suppression back.

// Fingerprint names a hash key without revealing it.
func Fingerprint(hashKey [16]byte) []byte {
	sum := sha256.Sum256(hashKey[:])
	return sum[:8]
}

// LiftFingerprint stands in the place of the [Fingerprint] in the notes of lifted suppressions.
func LiftFingerprint(hashKey [16]byte) []byte { return append(Fingerprint(hashKey), 'L') }

const (
	sqlSuppress = `
INSERT INTO headcount_suppressions AS s (fingerprint, user_hash, until)
SELECT $1, k.hash, to_timestamp(k.expiry) FROM unnest($2::bytea[], $3::bigint[]) AS k (hash, expiry)
ON CONFLICT (fingerprint, user_hash) DO UPDATE SET until = excluded.until WHERE excluded.until > s.until`

	sqlLift = `
WITH lifted AS (DELETE FROM headcount_suppressions WHERE fingerprint = $1 AND user_hash = ANY ($3::bytea[]))
INSERT INTO headcount_suppressions (fingerprint, user_hash, until) SELECT $2, unnest($3::bytea[]), '-infinity' ON CONFLICT DO NOTHING`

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

func (t *transaction) queueLifts(users map[string]bool) {
	if len(users) == 0 {
		return
	}
	key := t.w.shard.HashKey
	var hashes [][]byte
	for _, id := range slices.Sorted(maps.Keys(users)) {
		hash := fsm.HashUser(key, []byte(id))
		hashes = append(hashes, hash[:])
	}
	t.pending.Queue(sqlLift, Fingerprint(key), LiftFingerprint(key), hashes)
}
