// Package written counts the membership writes that a server has received, by their outcome, for the Prometheus metrics. See
// [Counters].
package written

import (
	"errors"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/fsm"
	"headcount/internal/metric"
	"headcount/node"
)

// labels are the statuses that are shown. The records that were rejected have a metric of their own.
var labels = []struct {
	status fsm.Status
	name   string
}{
	{fsm.Created, "created"},
	{fsm.Renewed, "renewed"},
	{fsm.Unchanged, "unchanged"},
	{fsm.Expired, "expired"},
	{fsm.Deleted, "deleted"},
	{fsm.Absent, "absent"},
	{fsm.Suppressed, "suppressed"},
	{fsm.Superseded, "superseded"},
	{fsm.NotApplied, "not_applied"},
	{fsm.Unknown, "unknown"},
}

// Counters may be used from any goroutine. The zero value is ready.
type Counters struct {
	byStatus [256]atomic.Uint64
}

// One counts a write by what [node.Node.Write] has returned.
func (c *Counters) One(status fsm.Status, err error) {
	if _, refused := errors.AsType[*node.NotApplied](err); refused {
		status = fsm.NotApplied
	} else if err != nil {
		status = fsm.Unknown
	}
	c.add(status, 1)
}

// All counts the writes of a chunk.
func (c *Counters) All(statuses []fsm.Status) {
	var counts [len(c.byStatus)]uint64
	for _, status := range statuses {
		counts[status]++
	}
	for status, n := range counts {
		if n > 0 {
			c.add(fsm.Status(status), n)
		}
	}
}

func (c *Counters) add(status fsm.Status, n uint64) {
	if status == fsm.OutboxFull {
		status = fsm.NotApplied
	}
	c.byStatus[status].Add(n)
}

// Collect sends a counter for each status, also of zero, so that the first write shows as an increase.
func (c *Counters) Collect(ch chan<- prometheus.Metric) {
	for _, label := range labels {
		metric.Writes.Send(ch, float64(c.byStatus[label.status].Load()), label.name)
	}
}
