package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"headcount/node/internal/mirror"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/write"
)

// handleRequests registers what this node answers on the peer port.
func (set *Set) handleRequests() {
	set.Peers.Handle(peers.KindForward, set.answerForward)
	set.Peers.Handle(peers.KindReadIndex, set.answerReadIndex)
	set.Peers.Handle(peers.KindHurryCopy, set.answerHurryCopy)
	set.Peers.Handle(peers.KindTerm, set.answerTerm)
	set.Peers.Handle(peers.KindMirror, func(ctx context.Context, payload []byte) ([]byte, error) {
		return mirror.Answer(ctx, payload, set.ServingReplica)
	})
	set.Peers.Handle(peers.KindFrozen, set.AnswerFrozen)
}

// answerForward submits a batch that another node sends. What it returns as
// an error means that nothing was submitted.
func (set *Set) answerForward(ctx context.Context, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, set.WriteTimeout)
	defer cancel()
	return write.Answer(ctx, payload, set.Replica)
}

func (set *Set) shard(number uint32) (*Shard, error) {
	if c := set.Core(); c != nil && int(number) < len(c.Shards) {
		return c.Shards[number], nil
	}
	return nil, fmt.Errorf("shard %d is not known to this node", number)
}

// Replica returns this node's replica of a shard, if it has a whole one.
func (set *Set) Replica(shard uint32) (*replica.Replica, error) {
	s, err := set.shard(shard)
	if err != nil {
		return nil, err
	}
	if r := s.Whole(); r != nil {
		return r, nil
	}
	return nil, errors.New(cmp.Or(s.WhyDamaged(), fmt.Sprintf("shard %d is not open on this node", shard)))
}

// ServingReplica returns this node's replica of a shard, or an error unless the replica answers reads.
func (set *Set) ServingReplica(shard uint32) (*replica.Replica, error) {
	r, err := set.Replica(shard)
	if err == nil && !(r.Serves() && set.Clock.IsKnown()) {
		return nil, fmt.Errorf("shard %d is catching up on this node", shard)
	}
	return r, err
}
