package node

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/mirror"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// keepMirror keeps the mirror fresh whenever it is needed, until ctx ends.
func (s *shard) keepMirror(ctx context.Context) {
	n := s.node
	stays := func(c *core) bool { return c.placed[s.number].StaysOn(n.options.Self.ID) }
	n.awaitCore(ctx, func(c *core) bool { return c.document.IsPlaced() })
	for answered := time.Now(); ctx.Err() == nil; {
		r := s.serving()
		if r != nil && stays(n.core.Load()) && s.overtakesMirror(r) {
			s.unanswered.Store(false)
			s.Changed()
			for r.Context().Err() == nil && stays(n.core.Load()) && r.Serves() {
				s.recheck.Await(r.Context().Done(), 0)
			}
			answered = time.Now()
		}
		switch {
		case s.refreshMirror(ctx):
			answered = time.Now()
		case n.core.Load().placed[s.number].New && time.Since(answered) < time.Second: // its replicas are about to open
			wait.Pause(ctx, mirror.Soon)
		default:
			wait.Pause(ctx, mirror.Every)
		}
		s.unanswered.Store(r == nil && time.Since(answered) > cmp.Or(n.options.MirrorAgeMax, math.MaxInt64))
		s.Changed()
	}
}

// overtakesMirror gives a replica a moment to get as far as the mirror, and empties the mirror if it does.
func (s *shard) overtakesMirror(r *replica.Replica) bool {
	ctx, cancel := context.WithTimeout(r.Context(), 2*mirror.Every)
	defer cancel()
	t := s.mirror.Tally()
	return (t == nil || r.Machine.WaitIndex(ctx, t.Index()) == nil) && s.mirror.Empty(t)
}

// refreshMirror asks one node after the other for news, and reports whether any answered.
func (s *shard) refreshMirror(ctx context.Context) (answered bool) {
	for _, id := range s.others() {
		if !s.mirror.Refresh(s.callMirror(ctx, id)) {
			continue
		}
		s.Changed()
		if leader, _ := s.mirror.Leader(); leader != "" { // else that node may be cut off from the others
			return true
		}
		answered = true
	}
	return answered
}

// hurryMirror is a round of [shard.hurries].
func (s *shard) hurryMirror(ctx context.Context) (uint64, error) {
	before := s.mirror.Tally()
	if !slices.ContainsFunc(s.others(), func(id string) bool { return s.mirror.Hurry(s.callMirror(ctx, id)) }) {
		wait.Pause(ctx, retryPause)
	}
	if after := s.mirror.Tally(); before != nil && after != nil && after.Shape() != before.Shape() {
		s.Changed()
	} else {
		s.Advanced()
	}
	return 0, nil // its readers look for themselves
}

func (s *shard) callMirror(ctx context.Context, id string) mirror.Call {
	return func(request []byte) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, peers.AttemptTimeout)
		defer cancel()
		return s.node.peers.Call(ctx, id, peers.KindMirror, request)
	}
}
