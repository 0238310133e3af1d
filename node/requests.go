package node

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"headcount/node/internal/mirror"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/write"
	"headcount/transport"
)

// handleRequests registers what this node answers on the peer port.
func (n *Node) handleRequests() {
	n.peers.Handle(peers.KindForward, n.answerForward)
	n.peers.Handle(peers.KindReadIndex, n.answerNumber((*replica.Replica).ReadIndex))
	n.peers.Handle(peers.KindTerm, n.answerNumber(func(r *replica.Replica, _ context.Context) (uint64, error) {
		return r.Group.Term(), nil
	}))
	n.peers.Handle(peers.KindMirror, func(ctx context.Context, payload []byte) ([]byte, error) {
		return mirror.Answer(ctx, payload, n.servingReplica)
	})
	n.peers.Handle(peers.KindFrozen, n.answerFrozen)
	n.peers.Handle(peers.KindUser, userQuery.handler(n))
	n.peers.Handle(peers.KindUsers, admitLookups(usersQuery.handler(n)))
	n.peers.Handle(peers.KindCountsAt, countsAtQuery.handler(n))
	n.peers.Handle(peers.KindForecast, forecastQuery.handler(n))
	n.peers.Handle(peers.KindHistory, historyQuery.handler(n))
	n.peers.Handle(peers.KindTicks, ticksQuery.handler(n))
	n.peers.Handle(peers.KindFigures, figuresQuery.handler(n))
	n.peers.Handle(peers.KindOverlap, n.scans.handler(&n.scans.overlaps, overlapQuery.handler(n)))
	n.peers.Handle(peers.KindAudience, n.scans.handler(&n.scans.audiences, audienceQuery.handler(n)))
	n.peers.Handle(peers.KindFreeze, freezeQuery.handler(n))
	n.peers.Transport.MakeCancelable(peers.KindUser, peers.KindUsers, peers.KindCountsAt, peers.KindForecast,
		peers.KindHistory, peers.KindTicks, peers.KindFigures, peers.KindOverlap, peers.KindAudience, peers.KindFreeze)
}

// answerForward submits a batch that another node sends. What it returns as
// an error means that nothing was submitted.
func (n *Node) answerForward(ctx context.Context, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, n.options.WriteTimeout)
	defer cancel()
	return write.Answer(ctx, payload, n.replica)
}

// answerNumber returns a handler of requests about a shard that are answered with a number.
func (n *Node) answerNumber(of func(*replica.Replica, context.Context) (uint64, error)) transport.Handler {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		shard, size := binary.Uvarint(payload)
		if size <= 0 {
			return nil, errors.New("a request without a shard's number")
		}
		r, err := n.replica(uint32(shard))
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, peers.AttemptTimeout)
		defer cancel()
		number, err := of(r, ctx)
		if err != nil {
			return nil, err
		}
		return binary.AppendUvarint(nil, number), nil
	}
}

func (n *Node) shard(number uint32) (*shard, error) {
	if c := n.core.Load(); c != nil && int(number) < len(c.shards) {
		return c.shards[number], nil
	}
	return nil, fmt.Errorf("shard %d is not known to this node", number)
}

// replica returns this node's replica of a shard, if it has a whole one.
func (n *Node) replica(shard uint32) (*replica.Replica, error) {
	s, err := n.shard(shard)
	if err != nil {
		return nil, err
	}
	if r := s.whole(); r != nil {
		return r, nil
	}
	return nil, errors.New(cmp.Or(s.whyDamaged(), fmt.Sprintf("shard %d is not open on this node", shard)))
}

// servingReplica returns it if it answers reads.
func (n *Node) servingReplica(shard uint32) (*replica.Replica, error) {
	r, err := n.replica(shard)
	if err == nil && !(r.Serves() && n.clock.IsKnown()) {
		return nil, fmt.Errorf("shard %d is catching up on this node", shard)
	}
	return r, err
}
