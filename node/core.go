package node

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dchest/siphash"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/clock"
)

// core is a node's shards by one document of its cluster. It is immutable: another takes its place when the
// document changes, or a replica comes or goes.
type core struct {
	document     *cluster.State
	shards       []*shard
	placed       []cluster.Shard // by shard
	children     [][]int         // by shard
	clock        *clock.Clock
	replacements *replacements
	outdated     chan struct{} // closed then

	view     atomic.Pointer[CountsView] // the last one
	building sync.Mutex
}

// keepCore follows the cluster's document until ctx ends. Any document that was committed will do, be it from the
// log, from the disk or from another node: so shards open and splits go on while the cluster group has no majority.
func (n *Node) keepCore(ctx context.Context) {
	var revision uint64
	for ctx.Err() == nil {
		changed := n.cluster.Changed()
		if state := n.document(); state.Birth != nil && state.Revision > revision {
			revision = state.Revision
			if err := n.who.keep(state); err != nil {
				n.options.Fatal(err)
				return
			}
			n.followSchedule(state.Settings)
			if state.Nodes[n.options.Self.ID].Instance == n.who.Instance || n.core.Load() != nil {
				n.renewCore()
			}
		}
		select {
		case <-changed:
		case <-n.told:
		case <-ctx.Done():
		}
	}
}

// takeDocument keeps another node's document, if it is a later one of this node's cluster.
func (n *Node) takeDocument(theirs *cluster.State) {
	if birth := n.document().Birth; birth == nil || theirs.Birth == nil || theirs.Birth.Incarnation != birth.Incarnation {
		return
	}
	if err := n.who.keep(theirs); err != nil {
		n.options.Fatal(err)
	}
	n.told.Notify()
}

// renewCore makes a core of the stored document, so that no restart goes back behind what was done by it. It
// starts the shards that are new.
func (n *Node) renewCore() {
	n.renewing.Lock()
	defer n.renewing.Unlock()
	document := n.who.latest.Load()
	c := &core{document: document, children: document.Children(), clock: n.clock, replacements: &n.replacements, outdated: make(chan struct{})}
	if old := n.core.Load(); old != nil {
		c.shards = slices.Clone(old.shards)
		defer close(old.outdated)
	} else if o, birth := n.options, document.Birth; o.Shards != birth.Shards || o.BucketSeconds != birth.BucketSeconds {
		n.logger.Warn("the cluster was created with other settings than this node's file has, and keeps them: correct cluster.shards and cluster.bucket_width",
			"shards", birth.Shards, "bucketSeconds", birth.BucketSeconds)
	}
	running := len(c.shards)
	for number := range document.ShardCount() {
		if c.placed = append(c.placed, document.Shard(number)); number >= running {
			c.shards = append(c.shards, newShard(n, uint32(number)))
		}
	}
	n.core.Store(c)
	for _, s := range c.shards[running:] {
		n.done.Go(s.run)
	}
}

// awaitCore returns the first core of which something is true, nil if ctx ends before.
func (n *Node) awaitCore(ctx context.Context, holds func(*core) bool) *core {
	for {
		c := n.core.Load()
		if holds(c) {
			return c
		}
		select {
		case <-c.outdated:
		case <-ctx.Done():
			return nil
		}
	}
}

// shardOf says which shard a user belongs to, or will when the split that is under way is done. The first one
// is by a hash with the cluster's key, its halves exchanged, so that it says nothing about the hash that the
// shard's machine uses.
func (c *core) shardOf(id []byte) *shard {
	number := c.firstShardOf(id)
	if later := c.children[number]; len(later) > 0 {
		position := fsm.PositionOf([16]byte(c.document.Birth.HashKey), id)
		for depth := 0; len(later) > 0; depth++ {
			if child := later[0]; position.GoesToChild(depth) {
				number, later = child, c.children[child]
			} else {
				later = later[1:]
			}
		}
	}
	return c.shards[number]
}

func (c *core) firstShardOf(id []byte) int {
	birth := c.document.Birth
	first, second := binary.LittleEndian.Uint64(birth.HashKey), binary.LittleEndian.Uint64(birth.HashKey[8:])
	return int(siphash.Hash(second, first, id) % uint64(birth.Shards))
}

// established lists the shards but for a child whose split is under way.
func (c *core) established() []*shard {
	if split, ok := c.document.Splitting(); ok {
		return c.shards[:split.Child]
	}
	return c.shards
}

// answerer returns the shard that answers for the users of this one: its parent, until this node has its counts.
func (c *core) answerer(s *shard) *shard {
	if split, ok := c.document.Splitting(); ok && split.Child == int(s.number) && s.counts() == nil {
		return c.shards[split.Parent]
	}
	return s
}

// replicas lists those of this node that are whole.
func (c *core) replicas() (whole []*replica) {
	for _, s := range c.shards {
		if r := s.whole(); r != nil {
			whole = append(whole, r)
		}
	}
	return whole
}
