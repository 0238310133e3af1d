package main

import (
	"slices"
	"strconv"
	"time"
)

// figures are what one service did in one run.
type figures struct {
	Seconds               float64             `json:"seconds"`      // of all its slices
	Acknowledged          uint64              `json:"acknowledged"` // writes
	WritesPerSecond       float64             `json:"writesPerSecond"`
	RequestsPerSecond     float64             `json:"requestsPerSecond"`               // answered with 200 or 201
	ProcessorMicroseconds float64             `json:"processorMicroseconds,omitempty"` // of all processes together, for a write; 0: not known
	NotSent               uint64              `json:"notSent"`                         // requests that were due at a fixed rate, and found no connection free until the end
	Latency               latency             `json:"latencyMilliseconds"`
	Idle                  rest                `json:"idle,omitzero"` // before the load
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

// figures of what was counted in so much time.
func (t *tally) figures(took time.Duration) figures {
	milliseconds := func(percentile float64) float64 {
		return float64(t.latency.ValueAtPercentile(percentile)) / 1000
	}
	f := figures{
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

// good reports whether writes were acknowledged and every other one failed in a way the API
// promises.
func (f figures) good() bool {
	for _, trouble := range f.Trouble {
		if trouble.Failure {
			return false
		}
	}
	return f.Acknowledged > 0
}

// failed counts the requests that were not acknowledged, in whatever way.
func (f figures) failed() (requests uint64) {
	for _, trouble := range f.Trouble {
		requests += trouble.Count
	}
	return requests
}

// measured is what was measured under one name, run by run.
type measured struct {
	Name string    `json:"name"`
	Runs []figures `json:"runs"`
}

// results are all that was measured, by name.
type results []measured

// find returns what was measured under a name; nil: nothing.
func (r results) find(name string) *measured {
	if at := slices.IndexFunc(r, func(m measured) bool { return m.Name == name }); at >= 0 {
		return &r[at]
	}
	return nil
}

// add adds a run to what was measured under a name.
func (r *results) add(name string, f figures) {
	if r.find(name) == nil {
		*r = append(*r, measured{Name: name})
	}
	m := r.find(name)
	m.Runs = append(m.Runs, f)
}

func (r results) failure() string {
	for _, m := range r {
		if slices.ContainsFunc(m.Runs, func(f figures) bool { return !f.good() }) {
			return "writes failed in ways they must not, or none was acknowledged"
		}
	}
	return ""
}

// median of a figure over the runs.
func (m measured) median(of func(figures) float64) float64 {
	var numbers []float64
	for _, f := range m.Runs {
		numbers = append(numbers, of(f))
	}
	return median(numbers)
}

// median of some numbers; 0 of none.
func median(numbers []float64) float64 {
	if len(numbers) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(numbers))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}
