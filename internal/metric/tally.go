package metric

import (
	"slices"
	"time"
)

// Tally is a copy of the buckets of [Durations] at one instant. The difference of two tallies is what was observed between
// them.
type Tally [buckets]uint64

// Tally returns what has been observed so far.
func (d *Durations) Tally() (t Tally) {
	for i := range t {
		t[i] = d.h.buckets[i].Load()
	}
	return t
}

// Plus returns the sum of two tallies.
func (t Tally) Plus(other Tally) Tally {
	for i := range t {
		t[i] += other[i]
	}
	return t
}

// Minus returns what was observed after an earlier tally of the same histogram.
func (t Tally) Minus(earlier Tally) Tally {
	for i := range t {
		t[i] -= earlier[i]
	}
	return t
}

// Count returns the number of observations.
func (t Tally) Count() (n uint64) {
	for _, in := range t {
		n += in
	}
	return n
}

// FractionAbove returns the fraction of the observations that certainly exceed a duration; 0 if there are none.
func (t Tally) FractionAbove(d time.Duration) float64 {
	all := t.Count()
	last, _ := slices.BinarySearch(durationBounds, d)
	clear(t[:last+1])
	return float64(t.Count()) / float64(max(all, 1))
}

// Quantile estimates the duration that a fraction q of the observations stay within, as Prometheus does: it takes the
// observations of a bucket to be spread evenly, and those beyond the last bound to be at that bound.
func (t Tally) Quantile(q float64) time.Duration {
	rank, lower := q*float64(t.Count()), time.Duration(0)
	if rank == 0 {
		return 0
	}
	for i, upper := range durationBounds {
		in := float64(t[i])
		if rank <= in {
			return lower + time.Duration(float64(upper-lower)*rank/in)
		}
		rank, lower = rank-in, upper
	}
	return lower
}
