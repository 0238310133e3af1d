package record

import "github.com/dchest/siphash"

// Step is a cluster's write.expiry_step, to which expiries are rounded up. The zero Step rounds nothing.
type Step struct {
	Seconds       int64
	BucketSeconds int64
	ForAll        bool // write.expiry_step_applies_to is all

	// KeepStated is for a request that asks to stay exact. The default lifetime is still rounded: nobody has stated it.
	KeepStated bool
}

// AppliesTo reports whether a record with this end is to be rounded.
func (s Step) AppliesTo(e End) bool {
	switch {
	case s.Seconds == 0:
		return false
	case e == End{}:
		return true
	case s.KeepStated:
		return false
	}
	return e.Lifetime != 0 || s.ForAll
}

// Round returns the end of the user's step in which an expiry lies. It returns false if the expiry is to stay exact: it
// is less than a step ahead, so that the step would be most of the lifetime, or the step would take it beyond the longest
// lifetime.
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
