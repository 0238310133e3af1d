package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"headcount/node/internal/fault"
	"headcount/node/internal/replica"
	"headcount/transport"
)

// query is a read that takes a replica: this node's, or else another's. Q and A travel as JSON.
type query[Q, A any] struct {
	kind    transport.Kind
	timeout time.Duration // for one other node
	answer  func(ctx context.Context, n *Node, r *replica.Replica, q Q) (A, error)
}

type queryRequest[Q any] struct {
	Shard    uint32
	Index    uint64 // that the answer must include
	Question Q
}

type queryReply[A any] struct {
	Stamp  stamp
	Answer A
}

// askAll asks shards that hold every user once, one after the other. titles are those of [core.cover].
func (k query[Q, A]) askAll(ctx context.Context, c *core, least floor, q Q, add func(A), titles ...string) error {
	if err := c.inFlux(least, titles...); err != nil {
		return err
	}
	return c.cover(least, func(s *shard) (stamp, error) {
		reply, err := k.ask(ctx, s, least.of(s), q)
		if err == nil {
			add(reply.Answer)
		}
		return reply.Stamp, err
	}, titles...)
}

// ask asks one replica after the other until one answers.
func (k query[Q, A]) ask(ctx context.Context, s *shard, index uint64, q Q) (reply queryReply[A], err error) {
	if mirrored := s.mirror.Tally(); mirrored != nil {
		index = max(index, mirrored.Index())
	}
	if r := s.serving(); r != nil && r.Machine.Index() >= index {
		return k.askReplica(ctx, s.node, r, q)
	}
	request, err := json.Marshal(queryRequest[Q]{s.number, index, q})
	if err != nil {
		return reply, err
	}
	var failures []string
	for _, id := range s.others() {
		asking, cancel := context.WithTimeout(ctx, k.timeout)
		answer, err := s.node.peers.Call(asking, id, k.kind, request)
		cancel()
		switch {
		case err == nil:
			err = json.Unmarshal(answer, &reply)
			return reply, err
		case ctx.Err() != nil:
			return reply, ctx.Err()
		case err.Error() == errInFlux.Reason:
			return reply, errInFlux
		}
		failures = append(failures, fmt.Sprintf("%s: %v", id, fault.Brief(err)))
	}
	return reply, &Behind{Reason: fmt.Sprintf("no replica of shard %d answers (%s): ask again, and see /cluster", s.number, strings.Join(failures, "; "))}
}

func (k query[Q, A]) askReplica(ctx context.Context, n *Node, r *replica.Replica, q Q) (reply queryReply[A], err error) {
	at, changed := stamped(r.Machine, func(counted) { reply.Answer, err = k.answer(ctx, n, r, q) })
	reply.Stamp = at
	return reply, cmp.Or(err, changed)
}

// handler answers other nodes.
func (k query[Q, A]) handler(n *Node) transport.Handler {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		var request queryRequest[Q]
		if err := json.Unmarshal(payload, &request); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, k.timeout)
		defer cancel()
		r, err := n.servingReplica(request.Shard)
		if err != nil {
			return nil, err
		}
		if err := r.Machine.WaitIndex(ctx, request.Index); err != nil {
			return nil, err
		}
		reply, err := k.askReplica(ctx, n, r, request.Question)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}
