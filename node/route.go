package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headcount/fsm"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
)

// A shard is the [write.Route] of its batcher.

// Leader returns the node that leads, "" if none is known, and a context that ends when that changes. While
// there is a mirror, the replica may not be in the group.
func (s *shard) Leader() (id string, until context.Context) {
	told, until := s.mirror.Leader()
	if r := s.whole(); r != nil && (told == "" || r.Group.IsLeader()) {
		return r.Group.Leader()
	}
	return told, until
}

// Attempt delivers a batch of this node to the shard's leader once.
func (s *shard) Attempt(ctx context.Context, leader string, b fsm.Batch, share write.Share) (write.Delivery, error) {
	if r := s.whole(); r != nil && leader == r.Self {
		return r.Submit(ctx, b, share)
	}
	if share.Parts > 0 && !s.node.peers.Has(leader, peers.VersionShares) {
		share = write.Share{}
	}
	return write.Forward(s.number, leader, b, share, func(payload []byte) ([]byte, error) {
		return s.node.peers.Call(ctx, leader, peers.KindForward, payload)
	})
}

// Requeue queues records whose users this shard has given to its children.
func (s *shard) Requeue(ctx context.Context, records []fsm.Record) []write.Ticket {
	// One core for all, so that the writes of a user take one way, in order.
	c := s.node.awaitCore(ctx, func(c *core) bool {
		return !slices.ContainsFunc(records, func(r fsm.Record) bool { return c.shardOf(r.ID) == s })
	})
	if c == nil {
		unheard := &NotApplied{Reason: fmt.Sprintf("shard %d has split, and this node has not heard how: ask another node", s.number), RetryAfter: time.Second}
		return slices.Repeat([]write.Ticket{write.Failed(unheard)}, len(records))
	}
	tickets := make([]write.Ticket, len(records))
	for i, r := range records {
		var err error
		if tickets[i], err = c.shardOf(r.ID).add(write.LaneFor(len(records)), r, nil, true); err != nil {
			tickets[i] = write.Failed(err)
		}
	}
	return tickets
}
