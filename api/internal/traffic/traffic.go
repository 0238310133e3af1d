// Package traffic collects the Prometheus metrics of an HTTP server: its requests by route and status, their durations, and its
// connections. Call [Metrics.Observe] for each request.
package traffic

import (
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"headcount/internal/metric"
)

// statuses are the HTTP statuses that are counted each for itself, the most frequent first.
var statuses = [...]int{
	200, 201, 503, 400, 404, 504, 415, 422, 413, 405, 408, 409, 431, 500, 401, 403, 429, 204, 412, 410,
}

// Metrics are the metrics of one server, in a set of their own. All methods
// may be called from many goroutines at once.
type Metrics struct {
	InFlight  atomic.Int64
	Panics    *metrics.Counter
	Throttled *metrics.FloatCounter // seconds

	set    *metrics.Set
	labels []string // by route number

	// Made when first needed, so that a scrape lists what has happened only.
	// The last column is for a status that statuses does not know.
	requests  [][len(statuses) + 1]atomic.Pointer[metrics.Counter] // by route number
	durations []metric.Durations                                   // by route number
}

// Gauges are read at each scrape.
type Gauges struct {
	Connections func() float64 // that are open
	Rejected    func() float64 // connections, since the start
	BulkWaiting func() float64 // requests that wait for their turn
}

// New returns the metrics of routes, given by their Prometheus labels. A route's index in labels is its number.
func New(labels []string, gauges Gauges) *Metrics {
	m := &Metrics{
		set:       metrics.NewSet(),
		labels:    labels,
		requests:  make([][len(statuses) + 1]atomic.Pointer[metrics.Counter], len(labels)),
		durations: make([]metric.Durations, len(labels)),
	}
	m.Panics = m.set.NewCounter("headcount_http_panics_total")
	m.Throttled = m.set.NewFloatCounter("headcount_http_throttled_seconds_total")
	m.set.NewGauge("headcount_http_requests_in_flight", func() float64 { return float64(m.InFlight.Load()) })
	m.set.NewGauge("headcount_http_connections", gauges.Connections)
	m.set.NewGauge("headcount_http_connections_rejected_total", gauges.Rejected)
	m.set.NewGauge("headcount_http_bulk_requests_waiting", gauges.BulkWaiting)
	m.set.RegisterMetricsWriter(m.writeDurations)
	return m
}

// Observe counts one request, and its time.
func (m *Metrics) Observe(route, status int, took time.Duration) {
	m.Count(route, status)
	m.durations[route].Observe(took)
}

// Count counts one request whose time is not known.
func (m *Metrics) Count(route, status int) {
	column := 0
	for column < len(statuses) && statuses[column] != status {
		column++
	}
	counter := m.requests[route][column].Load()
	if counter == nil {
		code := "other"
		if column < len(statuses) {
			code = strconv.Itoa(status)
		}
		counter = m.set.GetOrCreateCounter(fmt.Sprintf("headcount_http_requests_total{%s,code=%q}", m.labels[route], code))
		m.requests[route][column].Store(counter)
	}
	counter.Inc()
}

// Write writes the metrics in the Prometheus text format.
func (m *Metrics) Write(w io.Writer) { m.set.WritePrometheus(w) }

func (m *Metrics) writeDurations(w io.Writer) {
	for i := range m.durations {
		if d := &m.durations[i]; !d.IsEmpty() {
			d.Write(w, "headcount_http_request_duration_seconds", m.labels[i])
		}
	}
}
