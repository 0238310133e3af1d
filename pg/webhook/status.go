package webhook

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/internal/metric"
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
	sending, subscribed          atomic.Bool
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
		} else if _, ok := s.unfed.get(hook.Name); ok || !t.subscribed.Load() {
			one.State = "waiting"
		}
		if lag := t.lag.Load(); lag != nil {
			one.LagSeconds = int64(lag.Seconds())
		}
		all = append(all, one)
	}
	return all
}

// Collect sends the metrics of each webhook.
func (s *Set) Collect(ch chan<- prometheus.Metric) {
	for _, hook := range s.hooks() {
		t := s.tallyOf(hook.Name)
		metric.WebhookDeliveries.Send(ch, float64(t.deliveries.Load()), hook.Name)
		metric.WebhookEvents.Send(ch, float64(t.events.Load()), hook.Name)
		metric.WebhookFailures.Send(ch, float64(t.failures.Load()), hook.Name)
		if lag := t.lag.Load(); lag != nil {
			metric.WebhookLagSeconds.Send(ch, lag.Seconds(), hook.Name)
		}
	}
}
