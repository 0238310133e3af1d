package drive

import (
	"strconv"
	"time"
)

// Figures are what one service did in one run.
type Figures struct {
	Seconds               float64             `json:"seconds"`      // of all its slices
	Acknowledged          uint64              `json:"acknowledged"` // writes
	WritesPerSecond       float64             `json:"writesPerSecond"`
	RequestsPerSecond     float64             `json:"requestsPerSecond"`               // answered with 200 or 201
	ProcessorMicroseconds float64             `json:"processorMicroseconds,omitempty"` // of all processes together, for a write; 0: not known
	NotSent               uint64              `json:"notSent"`                         // requests that were due at a fixed rate, and found no connection free until the end
	Latency               latency             `json:"latencyMilliseconds"`
	Idle                  Rest                `json:"idle,omitzero"` // before the load
	Replies               map[string]uint64   `json:"replies"`       // by status
	Trouble               map[string]*trouble `json:"trouble"`       // by kind
}

// latency of the requests done, in milliseconds, each to within 1 %.
type latency struct {
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p999"`
	Max  float64 `json:"max"`
}

// Figures of what was counted in so much time.
func (t *Tally) Figures(took time.Duration) Figures {
	milliseconds := func(percentile float64) float64 {
		return float64(t.latency.ValueAtPercentile(percentile)) / 1000
	}
	f := Figures{
		Seconds:           took.Seconds(),
		Acknowledged:      t.acknowledged,
		WritesPerSecond:   float64(t.acknowledged) / took.Seconds(),
		RequestsPerSecond: float64(t.done) / took.Seconds(),
		Latency: latency{
			P50: milliseconds(50), P90: milliseconds(90), P99: milliseconds(99), P999: milliseconds(99.9),
			Max: float64(t.latency.Max()) / 1000,
		},
		Replies: map[string]uint64{},
		Trouble: t.trouble,
	}
	for status, n := range t.statuses {
		if n > 0 {
			f.Replies[strconv.Itoa(status)] = n
		}
	}
	return f
}

// Good reports whether writes were acknowledged and every other one failed in a way the API
// promises.
func (f Figures) Good() bool {
	for _, trouble := range f.Trouble {
		if trouble.Failure {
			return false
		}
	}
	return f.Acknowledged > 0
}

// Failed counts the requests that were not acknowledged, in whatever way.
func (f Figures) Failed() (requests uint64) {
	for _, trouble := range f.Trouble {
		requests += trouble.Count
	}
	return requests
}
