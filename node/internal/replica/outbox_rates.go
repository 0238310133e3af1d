package replica

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// Rates are measured over ratesOver, which is several flushes, and are reported once there is ratesAfter to go by.
const (
	ratesOver  = 15 * time.Second
	ratesAfter = 4 * time.Second
)

// outboxRates measures how fast an outbox is written and copied while PostgreSQL is behind.
type outboxRates struct {
	mu sync.Mutex
	// The samples that PostgreSQL has not reached, oldest first. Time in which it had nothing to copy would make it
	// seem slower than it is.
	owed    []outboxSample
	reached time.Time // PostgreSQL has everything from before then; zero: not known
}

type outboxSample struct {
	fsm.OutboxProgress
	bytes int64
	at    time.Time
}

// MeasureOutbox samples the outbox once a second, until ctx ends. It is a duty of the leader. While it runs,
// [Replica.Report] has the rates.
func (r *Replica) MeasureOutbox(ctx context.Context) {
	defer r.rates.reset()
	wait.Every(ctx, time.Second, func() {
		r.rates.add(outboxSample{r.Machine.OutboxProgress(), r.Machine.Stats().OutboxBytes, time.Now()})
	})
}

func (o *outboxRates) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.owed, o.reached = nil, time.Time{}
}

func (o *outboxRates) add(now outboxSample) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.owed = slices.DeleteFunc(append(o.owed, now), func(s outboxSample) bool {
		if s.Last <= now.Acked {
			o.reached = s.at
			return true
		}
		return now.at.Sub(s.at) > ratesOver
	})
}

// report adds the rates, and when they fill the outbox or its room on the disks. It also corrects the age of the oldest
// row, which the machine knows only by the block.
func (o *outboxRates) report(c *peers.Copied, diskRoom int64, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c.OutboxOldestSeconds = min(c.OutboxOldestSeconds, int64(now.Sub(o.reached).Seconds())+1)
	if len(o.owed) == 0 {
		return
	}
	first, last := o.owed[0], o.owed[len(o.owed)-1]
	if over := last.at.Sub(first.at); over >= ratesAfter {
		c.WrittenPerSecond = int64(float64(last.Written-first.Written) / over.Seconds())
		c.CopiedPerSecond = int64(float64(max(last.Copied-first.Copied, 0)) / over.Seconds())
		c.AvoidablePerSecond = int64(float64(max(last.SmallRenewals-first.SmallRenewals, 0)) / over.Seconds())
		if room, grown := min(c.OutboxBytesMax-c.OutboxBytes, diskRoom), last.bytes-first.bytes; room > 0 && grown > 0 {
			c.OutboxFullSeconds = int64(math.Ceil(over.Seconds() * float64(room) / float64(grown)))
		}
	}
}
