package node

import (
	"context"
	"errors"
	"fmt"

	"headcount/internal/failpoint"
	"headcount/node/internal/groups"
	"headcount/node/internal/replica"
)

// keepReplica opens, runs, heals and deletes this node's replica as the document says, until ctx ends.
func (s *shard) keepReplica(ctx context.Context) error {
	if err := s.seedEarlyHalf(); err != nil {
		return err
	}
	n := s.node
	for ctx.Err() == nil {
		if !s.isHere(n.core.Load()) {
			if err := s.drop(); err != nil || n.awaitCore(ctx, s.isHere) == nil {
				return err
			}
		}
		c := n.core.Load()
		r, err := s.open(c)
		switch {
		case err != nil:
			return err
		case r == nil: // its parent makes it
			n.awaitCore(ctx, func(next *core) bool { return next != c })
		default:
			if err := s.hold(ctx, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// isHere reports whether this node is to have a replica.
func (s *shard) isHere(c *core) bool {
	return !c.document.IsPlaced() || c.placed[s.number].IsOn(s.node.options.Self.ID)
}

// open returns this node's replica, and opens it if need be. It returns nil for one that [shard.Adopt] is to make.
func (s *shard) open(c *core) (*replica.Replica, error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if r := s.replica.Load(); r != nil || int(s.number) >= len(c.established()) && !s.node.groups.HasShard(s.number) {
		return r, nil
	}
	return s.openReplica(replica.Start{})
}

// hold runs a replica until the shard moves away, or ctx ends. When it is damaged, an empty one takes its
// place once the others can do without it.
func (s *shard) hold(ctx context.Context, r *replica.Replica) (err error) {
	n := s.node
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n.done.Go(func() {
		n.awaitCore(ctx, func(c *core) bool {
			if s.isHere(c) {
				s.replica.Load().Keep(c.document.Revision)
			}
			return !s.isHere(c)
		})
		cancel()
	})
	for {
		if r.Damage() == nil {
			r.Run(ctx)
		}
		d := r.Damage()
		if ctx.Err() != nil || d == nil {
			break
		}
		if r.Group != nil {
			groups.HandOver(n.ctx, r.Group)
		}
		if err = errors.Join(r.CloseDamaged(), n.groups.Heal(ctx, d)); ctx.Err() != nil {
			break
		}
		if err == nil {
			r, err = s.openReplica(replica.Start{Healed: true})
		}
		if err != nil {
			return fmt.Errorf("healing it: %w", err)
		}
	}
	if n.ctx.Err() != nil {
		return nil // [Node.Close] closes it
	}
	return s.drop()
}

// drop deletes this node's replica, if it has one.
func (s *shard) drop() error {
	s.opening.Lock()
	defer s.opening.Unlock()
	n := s.node
	if r := s.replica.Swap(nil); r != nil {
		n.renewCore()
		if err := r.Close(); err != nil {
			return err
		}
		failpoint.Reach(failpoint.MoveClosed, groups.ShardName(s.number))
		n.logger.Info("the replica has moved away, and is deleted", "shard", s.number)
		n.memory.garbage.Notify()
	}
	return n.groups.RemoveShard(s.number)
}

// openReplica opens this node's replica, which may be damaged.
func (s *shard) openReplica(start replica.Start) (*replica.Replica, error) {
	n := s.node
	r, err := replica.Open(n.ctx, &n.replicaEnv, s, s.number, start)
	if err != nil {
		return nil, err
	}
	s.replica.Store(r)
	n.renewCore()
	return r, nil
}
