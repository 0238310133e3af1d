// Package throttle decides which senders of bulk additions wait for the copy in PostgreSQL: see postgres.lag_max.
//
// A node applies the rule of package lag to the requests that it has taken itself. It learns how far the copy is from
// the reports of the shards' leaders, so it needs neither a replica nor a connection to PostgreSQL.
package throttle

import (
	"slices"
	"sync"
	"time"

	"headcount/node/internal/write"
	"headcount/pg/lag"
)

// Whatever was measured, the copy is taken to have between these rates for one node, in records a second.
const rateMin, rateMax = 4_000, 100_000

const refreshEvery = 100 * time.Millisecond

// Throttle tracks the bulk requests whose writes have not been copied to PostgreSQL yet. It has no goroutine of its own.
// Any goroutine may use it.
type Throttle struct {
	// LagMax returns the setting; 0: off.
	LagMax func() time.Duration
	// Progress returns the index that the copy has passed in each shard that has a leader, and whether it fails in any.
	Progress func() (passed map[uint32]uint64, failing bool)

	mu        sync.Mutex
	window    lag.Window[[]write.ShardIndex]
	passed    map[uint32]uint64
	stopped   bool // the copy fails, or the shard that it waits for has no leader
	refreshed time.Time
}

// Add records a request that was applied. The request's sender should wait while isAhead returns true; isAhead is nil if
// the sender need not wait at all. Only earlier requests count, so senders continue in the order of their arrival, and a
// lone request never waits.
func (t *Throttle) Add(version []write.ShardIndex, additions int) (isAhead func() bool) {
	if write.LaneFor(additions) == write.Small || t.LagMax() == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now, position := time.Now(), t.window.Sent
	t.refresh(now)
	t.window.Add(slices.Clone(version), int64(additions), now)
	return func() bool { return t.isAhead(position) }
}

func (t *Throttle) isAhead(position int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, age := time.Now(), t.LagMax()
	t.refresh(now)
	seconds := int64(age / time.Second)
	return age > 0 && !t.stopped && t.window.IsAhead(position, lag.Limit{Age: age, RecordsMin: rateMin * seconds, RecordsMax: rateMax * seconds}, now)
}

// refresh drops the requests that the copy has passed.
func (t *Throttle) refresh(now time.Time) {
	if now.Sub(t.refreshed) < refreshEvery {
		return
	}
	before, w := t.passed, &t.window
	t.passed, t.stopped = t.Progress()
	t.refreshed = now
	lacks := func(part write.ShardIndex) bool { return t.passed[part.Shard] < part.Index }
	for len(w.Pending) > 0 && !slices.ContainsFunc(w.Pending[0].Version, lacks) {
		w.Pass(1, now)
	}
	if len(w.Pending) == 0 {
		return
	}
	for _, part := range w.Pending[0].Version {
		passed, isLed := t.passed[part.Shard]
		if !isLed {
			t.stopped = true
		} else if lacks(part) && passed > before[part.Shard] { // a copy that works off an older backlog is not stuck
			w.Moved = now
		}
	}
}
