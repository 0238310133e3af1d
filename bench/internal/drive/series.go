package main

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

const (
	seriesWindowMin  = 200 * time.Millisecond
	seriesWindowsMax = 600
)

// series is what came of requests over time, in equal windows. Any goroutine may add to it.
// Nil: it is not kept.
type series struct {
	began time.Time
	width time.Duration

	mu      sync.Mutex
	windows []window
}

type window struct {
	writes  int
	latency *hdrhistogram.Histogram // nil: nothing was done
}

// newSeries is for requests from now on, for so long; what comes later is left out.
func newSeries(long time.Duration) *series {
	width := max(seriesWindowMin, long/seriesWindowsMax)
	return &series{began: time.Now(), width: width, windows: make([]window, long/width+1)}
}

// add counts a request that is done now.
func (s *series) add(took time.Duration, writes int) {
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
		w.latency = newTally().latency
	}
	w.writes += writes
	_ = w.latency.RecordValue(took.Microseconds()) // in range, as tally has made it
}

// points are a figure over time, of the windows in which something was done.
func (s *series) points(of func(window) float64) (list []point) {
	for i, w := range s.windows {
		if w.latency != nil {
			list = append(list, point{(time.Duration(i) * s.width).Seconds(), of(w)})
		}
	}
	return list
}
