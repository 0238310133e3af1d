package api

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
	200, 201, 503, 400, 404, 504, 415, 422, 413, 405, 408, 409, 431, 500, 401, 403, 429,
}

// serverMetrics are the metrics of one server, in a set of their own. All methods
// may be called from many goroutines at once.
type serverMetrics struct {
	set      *metrics.Set
	routes   []route
	inFlight atomic.Int64
	panics   *metrics.Counter

	// Made when first needed, so that a scrape lists what has happened only.
	// The last column is for a status that statuses does not know.
	requests  [][len(statuses) + 1]atomic.Pointer[metrics.Counter] // by route number
	durations []metric.Durations                                   // by route number
}

func newServerMetrics(routes []route, connections, rejected func() float64) *serverMetrics {
	m := &serverMetrics{
		set:       metrics.NewSet(),
		routes:    routes,
		requests:  make([][len(statuses) + 1]atomic.Pointer[metrics.Counter], len(routes)),
		durations: make([]metric.Durations, len(routes)),
	}
	m.panics = m.set.NewCounter("headcount_http_panics_total")
	m.set.NewGauge("headcount_http_requests_in_flight", func() float64 { return float64(m.inFlight.Load()) })
	m.set.NewGauge("headcount_http_connections", connections)
	m.set.NewGauge("headcount_http_connections_rejected_total", rejected)
	m.set.RegisterMetricsWriter(m.writeDurations)
	return m
}

// observe counts one request.
func (m *serverMetrics) observe(r *route, status int, took time.Duration) {
	m.count(r, status)
	m.durations[r.number].Observe(took)
}

func (m *serverMetrics) count(r *route, status int) {
	column := 0
	for column < len(statuses) && statuses[column] != status {
		column++
	}
	counter := m.requests[r.number][column].Load()
	if counter == nil {
		code := "other"
		if column < len(statuses) {
			code = strconv.Itoa(status)
		}
		counter = m.set.GetOrCreateCounter(fmt.Sprintf("headcount_http_requests_total{%s,code=%q}", r.labels(), code))
		m.requests[r.number][column].Store(counter)
	}
	counter.Inc()
}

func (r *route) labels() string {
	return fmt.Sprintf("method=%q,route=%q", r.method, r.pattern)
}

func (m *serverMetrics) write(w io.Writer) { m.set.WritePrometheus(w) }

func (m *serverMetrics) writeDurations(w io.Writer) {
	for i := range m.durations {
		if d := &m.durations[i]; !d.IsEmpty() {
			d.Write(w, "headcount_http_request_duration_seconds", m.routes[i].labels())
		}
	}
}
