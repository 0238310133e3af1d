package write

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headcount/fsm"
	"headcount/node/internal/fault"
)

// A sender backs off from retryPause to retryPauseMax, unless the leader changes first.
const (
	retryPause    = 5 * time.Millisecond
	retryPauseMax = 100 * time.Millisecond
)

// Route is the way from this node to the leader of one shard.
type Route interface {
	// Leader returns the node that leads, "" if none is known, and a context that ends when that changes.
	Leader() (id string, until context.Context)
	// Attempt sends a batch to the leader once. It returns what [Proposer.Submit] or [Forward] does.
	Attempt(ctx context.Context, leader string, b fsm.Batch, portion Portion) (Delivery, error)
	// Requeue queues records, in order, for the shards that have their users since a split. It returns a ticket for each.
	Requeue(ctx context.Context, records []fsm.Record) []Ticket
}

// Timely is a check that returns a *fault.NotApplied if this node was suspended or cut off at any time since a batch
// began. The batch's deadline misses such an absence if the node's clocks were stopped too, or if the writes had waited
// before the batch began.
type Timely func(began, now time.Time) error

// sender delivers batches to a shard's leader, one after the other, each at most once.
//
// It is an origin of its own for the state machine, which remembers the last batch of each
// origin: a batch that is repeated is answered from memory. So a sender has one batch in
// flight, and the sequence of a batch is above those of all its earlier ones. Batches of two
// senders may be applied in either order, like all writes that are in flight together.
type sender struct {
	origin   string // names the node's instance: an ID may come back with its epoch lost
	epoch    uint64
	sequence uint64 // of the last batch
	route    Route
	timely   Timely
}

func (s *sender) run(ctx context.Context, q *Batcher, lane Lane) {
	for ctx.Err() == nil {
		b := q.take(lane)
		if b == nil {
			q.wake[lane].Await(ctx.Done(), 0)
			continue
		}
		b.Delivery, b.err = s.deliver(ctx, b)
		q.settle(ctx, b)
	}
}

// deliver tries until the batch is applied, refused, or due.
func (s *sender) deliver(ctx context.Context, b *batch) (Delivery, error) {
	s.sequence++
	sent := fsm.Batch{Origin: s.origin, Epoch: s.epoch, Sequence: s.sequence, Count: b.count, Records: b.records}
	var portion Portion // only for the first attempt, which is the one that leaves with the round
	if b.round.left.Load() {
		portion = b.portion
	}
	last := errors.New("no leader is known")
	var open error // of an attempt that may still take effect
	for delay := retryPause; ctx.Err() == nil && time.Now().Before(b.due); delay = min(2*delay, retryPauseMax) {
		leader, until := s.route.Leader()
		if leader != "" {
			d, err := s.try(ctx, until, b, leader, sent, portion)
			if err == nil && len(d.Statuses) != b.count {
				err = fmt.Errorf("%d statuses came back for %d records", len(d.Statuses), b.count)
			}
			if err == nil {
				return d, nil
			}
			last = err
			var refusal *fault.NotApplied
			switch refused := errors.As(err, &refusal); {
			case refused && open == nil:
				return Delivery{}, err
			case !refused && !errors.Is(err, errNotProposed):
				open = err
			}
		}
		portion = Portion{}
		backOff(ctx, until, delay)
		if until.Err() != nil {
			delay = retryPause / 2 // start over: a new leader takes writes a moment after its election
		}
	}
	switch {
	case open != nil:
		return Delivery{}, &fault.Unknown{Reason: fmt.Sprintf("shard %d: %s", b.shard, whyOpen(open))}
	case ctx.Err() != nil:
		return Delivery{}, stopping()
	}
	return Delivery{}, &fault.NotApplied{Reason: fmt.Sprintf("shard %d took no write in time (write.timeout): %v", b.shard, last), RetryAfter: time.Second}
}

// whyOpen says why an attempt's outcome is not known.
func whyOpen(err error) string {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return "its leader changed, or did not answer in time"
	}
	return err.Error()
}

// try makes one attempt, which ends when another node leads or the batch is due.
func (s *sender) try(ctx, until context.Context, b *batch, leader string, sent fsm.Batch, portion Portion) (Delivery, error) {
	if s.timely != nil {
		if err := s.timely(b.began, time.Now()); err != nil {
			return Delivery{}, err
		}
	}
	attempt, cancel := context.WithDeadline(until, b.due)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return s.route.Attempt(attempt, leader, sent, portion)
}

// backOff waits for a moment, for another leader, or for the end.
func backOff(ctx, until context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-until.Done():
	case <-ctx.Done():
	}
}

// errNotProposed says of an attempt at a batch that it never entered the log and
// never will. Any other error of an attempt leaves that open.
var errNotProposed = errors.New("not proposed")

func notProposed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{errNotProposed}, args...)...)
}

// NotYet returns a refusal after which the sender tries again, until the batch is due.
func NotYet(reason string) error { return notProposed("%s", reason) }
