package fsm

import (
	"headcount/fsm/internal/table"
	"headcount/internal/record"
)

// A permanent membership is one of the highest bucket, which no clock and no tick reaches: see endedBucket. Whatever
// compares buckets therefore needs no rule for it. What is sized by a range of buckets keeps that one apart: leaves,
// histograms and bucket sums.
//
// Nodes before version 10 answer its records with OutOfRange, so none may be proposed while there is such a node.
// For a suppression, that is version 19.

const neverBucket = table.Never

// The expiries of a permanent membership or suppression.
const (
	// Never is the expiry of a permanent [OpPut], [OpSuppress] or [Membership].
	Never = record.Never

	// NeverLoaded takes the place of Never in the load ops. Older logs may have loads with any instant that PostgreSQL can
	// store, and a replay must still find those instants out of range.
	NeverLoaded = 1 << 61
)

// IsPermanent reports whether the record asks for a membership or a suppression that does not expire.
func (r *Record) IsPermanent() bool {
	return r.Expiry == Never && (r.Op == OpPut || r.Op == OpSuppress) || r.Expiry == NeverLoaded && r.Op.hasHash()
}

func (u *upcoming) bucketOfPut() (bucket uint32, inReach bool) {
	if u.record.IsPermanent() {
		return neverBucket, true
	}
	return u.bucket, u.inReach
}

// expiryOf returns the end of a bucket in Unix seconds.
func (st *state) expiryOf(bucket uint32) int64 {
	if bucket == neverBucket {
		return Never
	}
	return int64(bucket) * st.bucketSeconds
}

// mayHold reports whether a stored membership may have this bucket.
func (st *state) mayHold(bucket uint32) bool {
	return bucket > st.watermark && (bucket-st.watermark <= reach || bucket == neverBucket)
}
