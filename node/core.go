package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/clock"
	"headcount/node/internal/document"
	"headcount/node/internal/replica"
	"headcount/raftgroup"
)

// core is a node's shards by one stored document: what requests are routed by. It is immutable. Another takes its
// place when the document changes, or a replica comes or goes.
type core struct {
	document *cluster.State
	shards   []*shard
	placed   []cluster.Shard // by shard
	children [][]int         // by shard
	clock    *clock.Clock
	keeper   *document.Keeper
	outdated chan struct{} // closed when another has taken its place

	view     atomic.Pointer[CountsView] // the last one
	building sync.Mutex
	adder    adder
}

// keepCore follows the cluster's document until ctx ends.
func (n *Node) keepCore(ctx context.Context) {
	err := n.document.Follow(ctx, func(s *cluster.State) {
		n.followSchedule(s.Settings)
		if s.Nodes[n.options.Self.ID].Instance == n.dir.Instance || n.core.Load() != nil {
			n.renewCore()
		}
	})
	if err != nil {
		n.options.Fatal(err)
	}
}

// renewCore makes a core of the stored document, so that no restart goes back behind what was done by it. It
// starts the shards that are new.
func (n *Node) renewCore() {
	n.renewing.Lock()
	defer n.renewing.Unlock()
	document := n.document.Stored()
	c := &core{document: document, children: document.Children(), clock: n.clock, keeper: n.document, outdated: make(chan struct{})}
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
	for _, s := range c.shards {
		s.Changed()
	}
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

// shardOf says which shard a user belongs to, or will when the split that is under way is done.
func (c *core) shardOf(id []byte) *shard {
	number := document.FirstShardOf(c.document.Birth, id)
	if len(c.children[number]) == 0 {
		return c.shards[number]
	}
	return c.descend(number, fsm.PositionOf([16]byte(c.document.Birth.HashKey), id))
}

// shardOfHash is shardOf without the ID.
func (c *core) shardOfHash(user fsm.UserHash) *shard {
	return c.descend(int(user.Spread()%uint64(c.document.Birth.Shards)), user.Position())
}

// descend follows a position through the splits of one of the first shards.
func (c *core) descend(number int, position fsm.Position) *shard {
	for depth, later := 0, c.children[number]; len(later) > 0; depth++ {
		if child := later[0]; position.GoesToChild(depth) {
			number, later = child, c.children[child]
		} else {
			later = later[1:]
		}
	}
	return c.shards[number]
}

// established lists the shards but for a child whose split is under way.
func (c *core) established() []*shard { return c.shards[:document.Established(c.document)] }

// answerer returns the shard that answers for the users of this one: its parent, until this node has its counts.
func (c *core) answerer(s *shard) *shard {
	if split, ok := c.document.Splitting(); ok && split.Child == int(s.number) && s.counts() == nil {
		return c.shards[split.Parent]
	}
	return s
}

// replicas lists those of this node that are whole.
func (c *core) replicas() (whole []*replica.Replica) {
	for _, s := range c.shards {
		if r := s.whole(); r != nil {
			whole = append(whole, r)
		}
	}
	return whole
}

// shardGroups lists the groups of the replicas that are whole.
func (n *Node) shardGroups() (all []*raftgroup.Group) {
	if c := n.core.Load(); c != nil {
		for _, r := range c.replicas() {
			all = append(all, r.Group)
		}
	}
	return all
}
