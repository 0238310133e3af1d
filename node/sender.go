package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headcount/fsm"
)

// A sender backs off from retryPause to retryPauseMax, unless the leader changes first.
const (
	retryPause    = 5 * time.Millisecond
	retryPauseMax = 100 * time.Millisecond
)

// sendersPerShard is how many batches of a node and shard may be in flight. The second one is
// for full batches: others wait for the first to come back, and grow.
const sendersPerShard = 2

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
	// attempt sends a batch to the leader once. Unless its error is errNotProposed or a
	// *NotApplied, the batch may take effect.
	attempt func(ctx context.Context, leader string, b fsm.Batch) (delivery, error)
	leader  func() (id string, until context.Context)
}

func (s *sender) run(ctx context.Context, q *batcher) {
	for ctx.Err() == nil {
		b := q.take()
		if b == nil {
			q.wake.await(ctx.Done(), 0)
			continue
		}
		b.delivery, b.err = s.deliver(ctx, b)
		q.settle(b)
	}
}

// deliver tries until the batch is applied, refused, or due.
func (s *sender) deliver(ctx context.Context, b *batch) (delivery, error) {
	s.sequence++
	sent := fsm.Batch{Origin: s.origin, Epoch: s.epoch, Sequence: s.sequence, Count: b.count, Records: b.records}
	last := errors.New("no leader is known")
	var open error // of an attempt that may still take effect
	for pause := retryPause; ctx.Err() == nil && time.Now().Before(b.due); pause = min(2*pause, retryPauseMax) {
		leader, until := s.leader()
		if leader != "" {
			d, err := s.try(ctx, until, b.due, leader, sent)
			if err == nil && len(d.statuses) != b.count {
				err = fmt.Errorf("%d statuses came back for %d records", len(d.statuses), b.count)
			}
			if err == nil {
				return d, nil
			}
			last = err
			var refusal *NotApplied
			switch refused := errors.As(err, &refusal); {
			case refused && open == nil:
				return delivery{}, err
			case !refused && !errors.Is(err, errNotProposed):
				open = err
			}
		}
		backOff(ctx, until, pause)
	}
	switch {
	case open != nil:
		return delivery{}, &Unknown{fmt.Sprintf("shard %d: %s", b.shard, whyOpen(open))}
	case ctx.Err() != nil:
		return delivery{}, stopping()
	}
	return delivery{}, &NotApplied{Reason: fmt.Sprintf("shard %d took no write in time (write.timeout): %v", b.shard, last), RetryAfter: time.Second}
}

// whyOpen says why an attempt's outcome is not known.
func whyOpen(err error) string {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return "its leader changed, or did not answer in time"
	}
	return err.Error()
}

// try makes one attempt, which ends when another node leads or the batch is due.
func (s *sender) try(ctx, until context.Context, due time.Time, leader string, b fsm.Batch) (delivery, error) {
	attempt, cancel := context.WithDeadline(until, due)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return s.attempt(attempt, leader, b)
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
