package node

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/write"
)

// outboxBlockBytes is what the outbox of a shard charges, drops and spools at once, some
// 2,000 memberships. It is part of what replicas agree on and must never change.
const outboxBlockBytes = 64 << 10

// A leader whose disk does not take its outbox refuses writes once memory has floodFactor times what
// it should keep, and floodBytesMin at least: a single entry may have a quarter of a megabyte.
const (
	floodFactor   = 4
	floodBytesMin = 64 << 20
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

// open returns this node's replica, and opens it if need be. It returns nil for one that [replica.adopt] is to make.
func (s *shard) open(c *core) (*replica, error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if r := s.replica.Load(); r != nil || int(s.number) >= len(c.established()) && !s.node.groups.HasShard(s.number) {
		return r, nil
	}
	return s.openReplica(nil, false)
}

// hold runs a replica until the shard moves away, or ctx ends. When it is damaged, an empty one takes its
// place once the others can do without it.
func (s *shard) hold(ctx context.Context, r *replica) (err error) {
	n := s.node
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n.done.Go(func() {
		n.awaitCore(ctx, func(c *core) bool {
			if s.isHere(c) {
				s.replica.Load().kept.Store(c.document.Revision)
			}
			return !s.isHere(c)
		})
		cancel()
	})
	for {
		if r.damaged.Load() == nil {
			r.run(ctx)
		}
		d := r.damaged.Load()
		if ctx.Err() != nil || d == nil {
			break
		}
		if r.group != nil {
			groups.HandOver(n.ctx, r.group)
		}
		if err = errors.Join(r.closeDamaged(), n.groups.Heal(ctx, d)); ctx.Err() != nil {
			break
		}
		if err == nil {
			r, err = s.openReplica(nil, true)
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
	n, name := s.node, groups.ShardName(s.number)
	if r := s.replica.Swap(nil); r != nil {
		n.renewCore()
		if err := r.close(); err != nil {
			return err
		}
		failpoint.Reach(failpoint.MoveClosed, name)
		r.logger.Info("the replica has moved away, and is deleted")
		n.memory.garbage.Notify()
	}
	return n.groups.RemoveShard(s.number)
}

// newMachine returns an empty machine that keeps so many bytes of its outbox in memory; 0: all.
func newMachine(birth cluster.Birth, shard uint32, spoolDir string, bytes int64) (*fsm.Machine, error) {
	config := fsm.Config{
		Shard: shard, HashKey: [16]byte(birth.HashKey), BucketSeconds: birth.BucketSeconds, Born: birth.At,
		BlockBytes: outboxBlockBytes,
	}
	if _, err := hex.Decode(config.Incarnation[:], []byte(birth.Incarnation)); err != nil {
		return nil, fmt.Errorf("incarnation: %w", err)
	}
	machine := fsm.New(config)
	if bytes > 0 {
		machine.UseSpool(fsm.Spool{Dir: spoolDir, MemoryBytes: bytes, FloodBytes: max(floodFactor*bytes, floodBytesMin)})
	}
	return machine, nil
}

// openReplica opens this node's replica, which may be damaged. seed is the machine that it was seeded from just
// now, or nil. One that is healed begins with nothing.
func (s *shard) openReplica(seed *fsm.Machine, healed bool) (_ *replica, err error) {
	n, c := s.node, s.node.core.Load()
	r := &replica{
		shard: s.number, node: n, self: n.options.Self.ID, machine: seed, digests: &digests{byIndex: make(map[uint64]map[string]string)},
		halved: wait.NewWakeup(), logger: n.logger.With("shard", s.number),
	}
	if seed == nil {
		if r.machine, err = newMachine(*c.document.Birth, s.number, n.dir.Spool(), n.options.OutboxMemoryBytes); err != nil {
			return nil, err
		}
	}
	r.ctx, r.stop = context.WithCancel(n.ctx)
	r.machine.OnSplit(r.adopt)
	r.group, err = n.groups.OpenShard(s.number, replicaMachine{r}, seed != nil, healed)
	if d := groups.DamageOf(err); d != nil {
		r.damaged.Store(d)
	} else if err != nil {
		return nil, err
	} else if voters := s.firstVoters(c); voters != nil && r.group.WasEmpty() && !healed {
		if err := r.group.Bootstrap(voters...); err != nil {
			return nil, errors.Join(err, r.close())
		}
	}
	r.propose = write.NewProposer(write.ProposerOptions{Log: r.group, Machine: r.machine, Stamp: r.stamp, Refusal: r.refusal, Shards: s.writes.Shards})
	s.replica.Store(r)
	n.renewCore()
	return r, nil
}

// firstVoters returns those that the shard begins with if it is for this node to begin it, otherwise nil.
func (s *shard) firstVoters(c *core) (ids []string) {
	birth, placed := c.document.Birth, c.placed[s.number]
	if c.document.IsPlaced() {
		if placed.New && int(s.number) < birth.Shards && placed.Voters[0] == s.node.options.Self.ID {
			return placed.Voters
		}
	} else if birth.Founders[int(s.number)%len(birth.Founders)].Instance == s.node.dir.Instance {
		for _, f := range birth.Founders {
			ids = append(ids, f.ID)
		}
	}
	return ids
}
