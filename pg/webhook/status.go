package webhook

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// Status is what the node that sends a webhook knows of it.
type Status struct {
	Name        string `json:"name"`
	State       string `json:"state"`                 // delivering, failing (its receiver), or waiting (for PostgreSQL)
	LagSeconds  int64  `json:"lagSeconds,omitempty"`  // that its next event has waited
	Events      uint64 `json:"events"`                // that this process has delivered
	DeliveredAt int64  `json:"deliveredAt,omitempty"` // when the last event was delivered, in Unix seconds
}

// tally is what one process has done for a webhook.
type tally struct {
	deliveries, events, failures atomic.Uint64
	deliveredAt                  atomic.Int64
	sending                      atomic.Bool
	lag                          atomic.Pointer[time.Duration] // nil: it is not known
}

func (s *Set) tallyOf(name string) *tally {
	t, _ := s.tallies.LoadOrStore(name, new(tally))
	return t.(*tally)
}

// count notes the outcome of a request with so many events.
func (t *tally) count(events int, err error) {
	if err != nil {
		t.failures.Add(1)
		return
	}
	t.deliveries.Add(1)
	if events > 0 {
		t.events.Add(uint64(events))
		t.deliveredAt.Store(time.Now().Unix())
	}
}

// Status describes the webhooks that this node sends.
func (s *Set) Status() (all []Status) {
	for _, hook := range s.hooks() {
		t := s.tallyOf(hook.Name)
		if !t.sending.Load() {
			continue
		}
		one := Status{Name: hook.Name, State: "delivering", Events: t.events.Load(), DeliveredAt: t.deliveredAt.Load()}
		if _, ok := s.failing.get(hook.Name); ok {
			one.State = "failing"
		} else if _, ok := s.unfed.get(hook.Name); ok {
			one.State = "waiting"
		}
		if lag := t.lag.Load(); lag != nil {
			one.LagSeconds = int64(lag.Seconds())
		}
		all = append(all, one)
	}
	return all
}

// WriteMetrics writes the metrics of each webhook in the Prometheus text format.
func (s *Set) WriteMetrics(w io.Writer) {
	for _, hook := range s.hooks() {
		t, labels := s.tallyOf(hook.Name), fmt.Sprintf("{webhook=%q}", hook.Name)
		metrics.WriteCounterUint64(w, "headcount_webhook_deliveries_total"+labels, t.deliveries.Load())
		metrics.WriteCounterUint64(w, "headcount_webhook_events_total"+labels, t.events.Load())
		metrics.WriteCounterUint64(w, "headcount_webhook_failures_total"+labels, t.failures.Load())
		if lag := t.lag.Load(); lag != nil {
			metrics.WriteGaugeFloat64(w, "headcount_webhook_lag_seconds"+labels, lag.Seconds())
		}
	}
}
