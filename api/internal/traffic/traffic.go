// Package traffic collects the Prometheus metrics of an HTTP server: its requests by route and status, and their durations.
// Call [Metrics.Observe] for each request.
package traffic

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/internal/metric"
)

// statuses are the HTTP statuses that are counted each for itself, the most frequent first.
var statuses = [...]int{
	200, 201, 503, 400, 404, 504, 415, 422, 413, 405, 408, 409, 431, 500, 401, 403, 429, 204, 412, 410,
}

// Metrics are the metrics of one server. All methods may be called from many goroutines at once.
type Metrics struct {
	InFlight  atomic.Int64
	Panics    atomic.Uint64
	Throttled atomic.Int64 // nanoseconds

	routes []Route
	served []served // by route number
}

// Route is the labels of a route's metrics.
type Route struct{ Method, Pattern string }

// served is the requests of one route.
type served struct {
	byStatus  [len(statuses) + 1]atomic.Uint64 // the last is for a status that statuses does not know
	durations metric.Durations
}

// New returns the metrics of routes. A route's index is its number.
func New(routes []Route) *Metrics {
	return &Metrics{routes: routes, served: make([]served, len(routes))}
}

// Observe counts one request, and its time.
func (m *Metrics) Observe(route, status int, took time.Duration) {
	m.Count(route, status)
	m.served[route].durations.Observe(took)
}

// Count counts one request whose time is not known.
func (m *Metrics) Count(route, status int) {
	column := 0
	for column < len(statuses) && statuses[column] != status {
		column++
	}
	m.served[route].byStatus[column].Add(1)
}

// Collect sends the metrics. Of routes and statuses, it sends only those that have occurred.
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	metric.HTTPRequestsInFlight.Send(ch, float64(m.InFlight.Load()))
	metric.HTTPPanics.Send(ch, float64(m.Panics.Load()))
	metric.HTTPThrottledSeconds.Send(ch, time.Duration(m.Throttled.Load()).Seconds())
	for number, route := range m.routes {
		s := &m.served[number]
		for column := range s.byStatus {
			if n := s.byStatus[column].Load(); n > 0 {
				metric.HTTPRequests.Send(ch, float64(n), route.Method, route.Pattern, code(column))
			}
		}
		if !s.durations.IsEmpty() {
			s.durations.Send(ch, metric.HTTPRequestDurationSeconds, route.Method, route.Pattern)
		}
	}
}

func code(column int) string {
	if column == len(statuses) {
		return "other"
	}
	return strconv.Itoa(statuses[column])
}
