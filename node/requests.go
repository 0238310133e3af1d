package node

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"headcount/node/internal/write"
	"headcount/transport"
)

// The kinds of request on the peer port.
const (
	kindHello     transport.Kind = 1 // who are you?
	kindReport    transport.Kind = 2 // here is my report, give me yours
	kindForward   transport.Kind = 3 // a batch, to the shard's leader
	kindReadIndex transport.Kind = 4 // the index that a linearizable read must reach
	kindJoin      transport.Kind = 5 // to the cluster group's leader
	kindLeave     transport.Kind = 6
	kindUpdate    transport.Kind = 7  // a node's own addresses have changed
	kindTerm      transport.Kind = 8  // a shard's latest term that you know of
	kindDemote    transport.Kind = 9  // my replica of a group is damaged: take its vote away
	kindReplace   transport.Kind = 10 // begin a replacement; to the cluster group's leader
	kindSet       transport.Kind = 11 // a setting; to the same
	kindCommand   transport.Kind = 12 // any command, or none to learn the revision; to the same
	kindMirror    transport.Kind = 13 // a shard's counts, once they change
	kindFrozen    transport.Kind = 14 // about a shard that kindFreeze has frozen

	// Each of these is a [query].
	kindUser     transport.Kind = 15
	kindCountsAt transport.Kind = 16
	kindForecast transport.Kind = 17
	kindHistory  transport.Kind = 18
	kindOverlap  transport.Kind = 19
	kindFreeze   transport.Kind = 20

	kindIdentify transport.Kind = 21 // say hello for me to a node that wants to join

// Those from 32 on belong to package raftgroup.
)

// handleRequests registers what this node answers on the peer port.
func (n *Node) handleRequests() {
	n.transport.Handle(kindHello, n.answerHello)
	n.handle(kindIdentify, n.answerIdentify)
	n.handle(kindReport, n.peers.answer)
	n.handle(kindForward, n.answerForward)
	n.handle(kindReadIndex, n.answerNumber((*replica).readIndex))
	n.handle(kindTerm, n.answerNumber(func(r *replica, _ context.Context) (uint64, error) {
		return r.group.Term(), nil
	}))
	n.handle(kindDemote, n.answerDemotion)
	n.handle(kindMirror, n.answerMirror)
	n.handle(kindFrozen, n.answerFrozen)
	n.handle(kindUser, userQuery.handler(n))
	n.handle(kindCountsAt, countsAtQuery.handler(n))
	n.handle(kindForecast, forecastQuery.handler(n))
	n.handle(kindHistory, historyQuery.handler(n))
	n.handle(kindOverlap, n.answerOverlap)
	n.handle(kindFreeze, freezeQuery.handler(n))
	for _, kind := range []transport.Kind{kindJoin, kindLeave, kindUpdate, kindReplace, kindSet, kindCommand} {
		n.handle(kind, n.answerMembership(kind))
	}
}

// handle registers what is answered once the cluster group is open.
func (n *Node) handle(kind transport.Kind, h transport.Handler) {
	n.transport.Handle(kind, func(ctx context.Context, payload []byte) ([]byte, error) {
		if !n.open.Load() {
			return nil, errors.New("this node is starting")
		}
		return h(ctx, payload)
	})
}

// answerForward submits a batch that another node sends. What it returns as
// an error means that nothing was submitted.
func (n *Node) answerForward(ctx context.Context, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, n.options.WriteTimeout)
	defer cancel()
	return write.Answer(ctx, payload, n.replica)
}

// answerNumber returns a handler of requests about a shard that are answered with a number.
func (n *Node) answerNumber(of func(*replica, context.Context) (uint64, error)) transport.Handler {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		shard, size := binary.Uvarint(payload)
		if size <= 0 {
			return nil, errors.New("a request without a shard's number")
		}
		r, err := n.replica(uint32(shard))
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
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
func (n *Node) replica(shard uint32) (*replica, error) {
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
func (n *Node) servingReplica(shard uint32) (*replica, error) {
	r, err := n.replica(shard)
	if err == nil && !(r.serves() && n.clock.IsKnown()) {
		return nil, fmt.Errorf("shard %d is catching up on this node", shard)
	}
	return r, err
}
