package drive

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

const (
	seriesWindowMin  = 200 * time.Millisecond
	seriesWindowsMax = 600
)

// Series is what came of requests over time, in equal windows. Any goroutine may add to it.
// Nil: it is not kept.
type Series struct {
	began time.Time
	width time.Duration

	mu      sync.Mutex
	windows []window
}

type window struct {
	writes  int
	latency *hdrhistogram.Histogram // nil: nothing was done
}

// NewSeries is for requests from now on, for so long; what comes later is left out.
func NewSeries(long time.Duration) *Series {
	width := max(seriesWindowMin, long/seriesWindowsMax)
	return &Series{began: time.Now(), width: width, windows: make([]window, long/width+1)}
}

// add counts a request that is done now.
func (s *Series) add(took time.Duration, writes int) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at := int(time.Since(s.began) / s.width)
	if at >= len(s.windows) {
		return
	}
	w := &s.windows[at]
	if w.latency == nil {
		w.latency = NewTally().latency
	}
	w.writes += writes
	_ = w.latency.RecordValue(took.Microseconds()) // in range, as tally has made it
}

// Point is a figure at an instant of a [Series].
type Point struct{ Second, Value float64 }

// Rates are the writes per second over time.
func (s *Series) Rates() []Point {
	return s.points(func(w window) float64 { return float64(w.writes) / s.width.Seconds() })
}

// Latencies are a percentile of the latency over time, in milliseconds.
func (s *Series) Latencies(percent float64) []Point {
	return s.points(func(w window) float64 { return float64(w.latency.ValueAtPercentile(percent)) / 1000 })
}

// points are a figure over time, of the windows in which something was done.
func (s *Series) points(of func(window) float64) (list []Point) {
	for i, w := range s.windows {
		if w.latency != nil {
			list = append(list, Point{(time.Duration(i) * s.width).Seconds(), of(w)})
		}
	}
	return list
}
