package node

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/raftgroup"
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

// core is what a node has once its cluster is created. It is immutable: another one takes its place
// when a replica is replaced.
type core struct {
	birth    cluster.Birth
	replicas []*replica // by shard: every node holds every shard
	counts   *counts
}

// keepCore opens the shards once the cluster is created and this node is part of it,
// and follows the schedule.
func (n *Node) keepCore(ctx context.Context) {
	var shards sync.WaitGroup
	defer shards.Wait()
	for ctx.Err() == nil {
		changed := n.cluster.Changed()
		state := n.cluster.State()
		if state.Birth != nil {
			if err := n.who.keep(state); err != nil {
				n.options.Fatal(err)
				return
			}
			n.followSchedule(state.Settings)
			if _, known := state.Nodes[n.options.Self.ID]; known && n.core.Load() == nil {
				c, err := n.openCore(state)
				if err != nil {
					n.options.Fatal(fmt.Errorf("opening the shards: %w", err))
					return
				}
				n.core.Store(c)
				for _, r := range c.replicas {
					shards.Go(func() { n.keepReplica(r) })
				}
				shards.Go(func() { n.rememberGroups(ctx, c.groups()...) })
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func newCore(birth cluster.Birth, clock *clock, replicas []*replica) *core {
	c := &core{birth: birth, replicas: replicas, counts: &counts{bucketSeconds: birth.BucketSeconds, clock: clock}}
	for _, r := range replicas {
		c.counts.machines = append(c.counts.machines, r.machine)
	}
	return c
}

// groups lists the groups of the replicas that are whole.
func (c *core) groups() (all []*raftgroup.Group) {
	for _, r := range c.replicas {
		if r.damaged.Load() == nil {
			all = append(all, r.group)
		}
	}
	return all
}

func (n *Node) openCore(state *cluster.State) (*core, error) {
	birth := *state.Birth
	if o := n.options; o.Shards != birth.Shards || o.BucketSeconds != birth.BucketSeconds {
		n.logger.Warn("the cluster was created with other settings than this node's file has, and keeps them: correct cluster.shards and cluster.bucket_width",
			"shards", birth.Shards, "bucketSeconds", birth.BucketSeconds)
	}
	var replicas []*replica
	for shard := range birth.Shards {
		r, err := n.openReplica(birth, uint32(shard), nil)
		if err != nil {
			for _, opened := range replicas {
				err = errors.Join(err, opened.close())
			}
			return nil, err
		}
		replicas = append(replicas, r)
	}
	return newCore(birth, n.clock, replicas), nil
}

func shardName(shard uint32) string { return fmt.Sprintf("shard-%d", shard) }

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

// openReplica opens this node's replica of a shard, which may be damaged. One that takes the place of a
// damaged replica begins with nothing.
func (n *Node) openReplica(birth cluster.Birth, shard uint32, inPlaceOf *replica) (*replica, error) {
	machine, err := newMachine(birth, shard, n.spoolDir(), n.options.OutboxMemoryBytes)
	if err != nil {
		return nil, err
	}
	name := shardName(shard)
	self := n.options.Self.ID
	seen := &digests{byIndex: make(map[uint64]map[string]string)}
	g, err := n.openGroup(shard+1, name, digestingMachine{machine, self, seen}, inPlaceOf != nil)
	damaged := damageOf(err)
	if err != nil && damaged == nil {
		return nil, err
	}
	r := &replica{
		shard: shard, self: self, group: g, machine: machine, digests: seen,
		clock: n.clock, memory: &n.memory, peers: n.peers, cluster: n.cluster, schedule: n.currentSchedule,
		copyOut: n.options.Copy, reads: newReadRounds(), logger: n.logger.With("shard", shard),
	}
	r.damaged.Store(damaged)
	r.ctx, r.stop = context.WithCancel(n.ctx)
	r.propose = newProposer(g, machine, r.stamp, r.refusal)
	r.writes = &batcher{
		shard: shard, shards: func() int { return birth.Shards }, timeout: n.options.WriteTimeout, bytesMax: n.options.QueueBytesMax, wake: newWakeup(),
	}
	for i := range sendersPerShard {
		r.senders = append(r.senders, &sender{
			origin: fmt.Sprintf("%s/%d", n.who.Instance, i), epoch: n.who.Epoch, attempt: r.attempt, leader: g.Leader,
		})
		if inPlaceOf != nil {
			r.senders[i].sequence = inPlaceOf.senders[i].sequence // the shard knows what they have sent
		}
	}
	if damaged != nil {
		return r, nil
	}
	if first := birth.Founders[int(shard)%len(birth.Founders)]; g.WasEmpty() && !n.who.knows(name) && first.Instance == n.who.Instance {
		if err := g.Bootstrap(founderIDs(birth.Founders)...); err != nil {
			return nil, errors.Join(err, g.Close())
		}
	}
	// Now, not when all shards are open: Raft is applying this one's log already.
	n.done.Go(r.spoolOutbox)
	return r, nil
}

// founderIDs lists the founders, which are the voters that every shard begins with.
func founderIDs(founders []cluster.Founder) []string {
	var ids []string
	for _, f := range founders {
		ids = append(ids, f.ID)
	}
	return ids
}

// followSchedule has ticks follow the schedule in these settings.
func (n *Node) followSchedule(s cluster.Settings) {
	schedule, err := n.options.Schedule(s.TickSchedule, s.TickTimeZone)
	if err != nil {
		// It was checked by the node that replicated it: a difference of versions.
		n.logger.Error("the cluster's schedule cannot be read: no ticks from this node", "schedule", s.TickSchedule, "err", err)
		return
	}
	n.schedule.Store(&schedule)
}

func (n *Node) currentSchedule() Schedule {
	if s := n.schedule.Load(); s != nil {
		return *s
	}
	return nil
}
