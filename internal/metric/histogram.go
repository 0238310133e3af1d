// Package metric adds what Prometheus' conventions ask for to VictoriaMetrics/metrics: histograms with fixed
// bounds, and HELP and TYPE for every name. [Sums] reads what a node exposes.
package metric

import (
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"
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

type histogram[T time.Duration | int] struct {
	buckets [buckets]atomic.Uint64 // not yet summed up; the one after the last bound has none
	sum     atomic.Int64
}

func (h *histogram[T]) observe(bounds []T, value T) {
	bucket, _ := slices.BinarySearch(bounds, value)
	h.buckets[bucket].Add(1)
	h.sum.Add(int64(value))
}

func (h *histogram[T]) write(w io.Writer, name, labels string, bounds []T, unit T) {
	var total uint64
	for i, bound := range bounds {
		total += h.buckets[i].Load()
		fmt.Fprintf(w, "%s_bucket{%s,le=\"%g\"} %d\n", name, labels, float64(bound)/float64(unit), total)
	}
	total += h.buckets[len(bounds)].Load()
	fmt.Fprintf(w, "%s_bucket{%s,le=\"+Inf\"} %d\n", name, labels, total)
	fmt.Fprintf(w, "%s_sum{%s} %g\n", name, labels, float64(h.sum.Load())/float64(unit))
	fmt.Fprintf(w, "%s_count{%s} %d\n", name, labels, total)
}

// Durations is a histogram of seconds. The zero value is empty, and may be used by many goroutines.
type Durations struct{ h histogram[time.Duration] }

// Observe adds a duration to the histogram.
func (d *Durations) Observe(took time.Duration) { d.h.observe(durationBounds, took) }

// Since adds the time since an instant.
func (d *Durations) Since(began time.Time) { d.Observe(time.Since(began)) }

// IsEmpty reports whether no time was observed.
func (d *Durations) IsEmpty() bool { return d.h.sum.Load() == 0 }

// Write writes the histogram's samples. The caller must give at least one label.
func (d *Durations) Write(w io.Writer, name, labels string) {
	d.h.write(w, name, labels, durationBounds, time.Second)
}

// Sizes is a histogram of counts, and is used like [Durations].
type Sizes struct{ h histogram[int] }

// Observe adds a size to the histogram.
func (s *Sizes) Observe(size int) { s.h.observe(sizeBounds, size) }

// Sum returns all sizes together.
func (s *Sizes) Sum() int64 { return s.h.sum.Load() }

// Write writes the histogram's samples. The caller must give at least one label.
func (s *Sizes) Write(w io.Writer, name, labels string) { s.h.write(w, name, labels, sizeBounds, 1) }
