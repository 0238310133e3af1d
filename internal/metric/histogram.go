package metric

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The upper bounds of the buckets.
var (
	durationBounds = []time.Duration{
		500 * time.Microsecond, time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond,
		10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond,
		250 * time.Millisecond, time.Second, 5 * time.Second,
	}
	sizeBounds = []int{1, 4, 16, 64, 256, 1024, 4096, 16384}
)

// buckets is one more than the most bounds.
const buckets = 12

type counts[T time.Duration | int] struct {
	buckets [buckets]atomic.Uint64 // not yet summed up; the one after the last bound has none
	sum     atomic.Int64
}

func (h *counts[T]) observe(bounds []T, value T) {
	bucket, _ := slices.BinarySearch(bounds, value)
	h.buckets[bucket].Add(1)
	h.sum.Add(int64(value))
}

// sample returns what has been observed so far, in multiples of unit.
func (h *counts[T]) sample(as Histogram, bounds []T, unit T, labels []string) prometheus.Metric {
	var count uint64
	cumulative := make(map[float64]uint64, len(bounds))
	for i, bound := range bounds {
		count += h.buckets[i].Load()
		cumulative[float64(bound)/float64(unit)] = count
	}
	count += h.buckets[len(bounds)].Load()
	sum := float64(h.sum.Load()) / float64(unit)
	return orInvalid(prometheus.NewConstHistogram(as.desc, count, sum, cumulative, labels...))
}

// Durations is a histogram of seconds. The zero value is empty, and may be used by many goroutines.
type Durations struct{ h counts[time.Duration] }

// Observe adds a duration to the histogram.
func (d *Durations) Observe(took time.Duration) { d.h.observe(durationBounds, took) }

// Since adds the time since an instant.
func (d *Durations) Since(began time.Time) { d.Observe(time.Since(began)) }

// IsEmpty reports whether no time was observed.
func (d *Durations) IsEmpty() bool { return d.h.sum.Load() == 0 }

// Send sends the histogram to a scrape, with a value for each label of the metric.
func (d *Durations) Send(ch chan<- prometheus.Metric, as Histogram, labels ...string) {
	ch <- d.h.sample(as, durationBounds, time.Second, labels)
}

// Sizes is a histogram of counts, and is used like [Durations].
type Sizes struct{ h counts[int] }

// Observe adds a size to the histogram.
func (s *Sizes) Observe(size int) { s.h.observe(sizeBounds, size) }

// Sum returns all sizes together.
func (s *Sizes) Sum() int64 { return s.h.sum.Load() }

// Send sends the histogram to a scrape, with a value for each label of the metric.
func (s *Sizes) Send(ch chan<- prometheus.Metric, as Histogram, labels ...string) {
	ch <- s.h.sample(as, sizeBounds, 1, labels)
}
