package record

import "github.com/dchest/siphash"

// Step is write.expiry_step in a cluster. The zero Step rounds nothing.
type Step struct {
	Seconds       int64
	BucketSeconds int64
}

// Round returns the end of the user's step in which a lifetime ends, given the expiry that it has by these bounds. It
// returns false if the expiry is to stay exact: the lifetime is shorter than the step, which would then be most of it,
// or the step would take it beyond the longest lifetime.
//
// A step is a whole number of buckets, because memory can tell no finer one. Each user's steps begin at another bucket, so
// that as many memberships expire in one bucket as in the next.
func (b Bounds) Round(id []byte, expiry int64) (rounded int64, ok bool) {
	width := b.Step.BucketSeconds
	if width == 0 || expiry-b.Now < b.Step.Seconds {
		return expiry, false
	}
	buckets := max(b.Step.Seconds/width, 1)
	phase := int64(siphash.Hash(0, 0, id) % uint64(buckets)) // another hash would renew every membership once
	bucket := (expiry + width - 1) / width
	rounded = (bucket + (phase+buckets-bucket%buckets)%buckets) * width
	if rounded >= b.Latest { // the state machine may add a second
		return expiry, false
	}
	return rounded, true
}
