package shards

import (
	"sync/atomic"
	"time"

	"headcount/internal/errcode"
	"headcount/node/internal/clock"
	"headcount/node/internal/fault"
	"headcount/pg/seat"
)

// Resyncing says where a resync is loading. Clients may not write meanwhile.
type Resyncing struct{ Here, Elsewhere atomic.Bool }

var errResyncing = &fault.NotApplied{Reason: "headcount resync is making the cluster equal to PostgreSQL: write again when it has ended", RetryAfter: 5 * time.Second}

// Admit refuses a client's write while a resync is loading.
func (r *Resyncing) Admit() error {
	if r.Here.Load() || r.Elsewhere.Load() {
		return errResyncing
	}
	return nil
}

// CheckingReason is why a node is not ready while it is [seat.Checking].
const CheckingReason = "this node has just started, and is checking that PostgreSQL has no writes which its cluster lacks"

var (
	errChecking  = &fault.NotApplied{Reason: CheckingReason, RetryAfter: time.Second}
	errUnchecked = &fault.NotApplied{
		RetryAfter: 5 * time.Second,
		Reason: "the nodes have not read PostgreSQL since their hosts rebooted or their disks were copied, so they may lack erasures: " +
			"bring PostgreSQL back, or see headcount status",
	}
	errAwaitsResync = &fault.NotApplied{
		Code: errcode.ResyncNeeded, RetryAfter: 5 * time.Second,
		Reason: "the cluster may lack writes and erasures that PostgreSQL has, as after a restore: " +
			"see headcount status, and run headcount resync if this cluster is to have that database",
	}
)

// Doubt returns why the cluster must neither take writes nor say anything about a user, or nil. It would answer with users who
// were erased, and leave out of the outbox a write that only seems to be a repeat.
func (set *Set) Doubt() *fault.NotApplied {
	check := set.Seat.Check() // before its result is read
	switch {
	case set.AwaitsResync() || set.Seat.LacksWrites():
		return errAwaitsResync
	case check == seat.Checking:
		return errChecking
	case check == seat.Unchecked:
		return errUnchecked
	}
	return nil
}

// AwaitsResync reports whether the cluster copies to PostgreSQL, and has agreed that it may lack writes which are there.
func (set *Set) AwaitsResync() bool {
	s := set.Document.Newest()
	return s.Settings.OutboxBytesMax > 0 && s.AwaitsResync()
}

// Writable returns the core if this node may take the writes of clients.
func (set *Set) Writable() (*Core, error) {
	if err := set.Resyncing.Admit(); err != nil {
		return nil, err
	}
	c, err := set.BornWithTime()
	if err != nil {
		return nil, err
	}
	if why := set.Doubt(); why != nil {
		return nil, why
	}
	return c, nil
}

// BornWithTime returns the core if this node has the cluster's time. Without that it cannot say when a
// membership without an expiry ends.
func (set *Set) BornWithTime() (*Core, error) {
	c, err := set.Born()
	if err == nil && !set.Clock.IsKnown() {
		return nil, &fault.NotApplied{Reason: "this node " + clock.NoTime, RetryAfter: time.Second}
	}
	return c, err
}

// CheckUp returns a *NotApplied if a shard is known to be down.
func (c *Core) CheckUp() error {
	for _, s := range c.Shards {
		if err := s.CheckUp(); err != nil {
			return err
		}
	}
	return nil
}
