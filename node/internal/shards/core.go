package shards

import (
	"context"
	"slices"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/document"
	"headcount/node/internal/fault"
	"headcount/node/internal/replica"
	"headcount/raftgroup"
)

// Core is a node's shards by one stored document: what requests are routed by. It is immutable. A new Core takes its place
// when the document changes, or a replica comes or goes.
type Core struct {
	Document *cluster.State
	Shards   []*Shard
	Placed   []cluster.Shard // by shard
	Children [][]int         // by shard
	Outdated chan struct{}   // closed when another has taken its place
}

// Renew builds a new [Core] from the stored document, and starts the shards that are new. It uses the document on disk, so
// that a restart never returns to a document older than one that requests were routed by.
func (set *Set) Renew() {
	set.Renewing.Lock()
	defer set.Renewing.Unlock()
	document := set.Document.Stored()
	c := &Core{Document: document, Children: document.Children(), Outdated: make(chan struct{})}
	if old := set.Core(); old != nil {
		c.Shards = slices.Clone(old.Shards)
		defer close(old.Outdated)
	}
	running := len(c.Shards)
	for number := range document.ShardCount() {
		if c.Placed = append(c.Placed, document.Shard(number)); number >= running {
			c.Shards = append(c.Shards, newShard(set, uint32(number)))
		}
	}
	set.core.Store(c)
	for _, s := range c.Shards {
		s.Changed()
	}
	for _, s := range c.Shards[running:] {
		set.done.Go(s.run)
	}
}

// Await returns the first core for which holds returns true, nil if ctx ends before.
func (set *Set) Await(ctx context.Context, holds func(*Core) bool) *Core {
	for {
		c := set.Core()
		if holds(c) {
			return c
		}
		select {
		case <-c.Outdated:
		case <-ctx.Done():
			return nil
		}
	}
}

// ShardOf says which shard a user belongs to, or will when the split that is under way is done.
func (c *Core) ShardOf(id []byte) *Shard {
	number := document.FirstShardOf(c.Document.Birth, id)
	if len(c.Children[number]) == 0 {
		return c.Shards[number]
	}
	return c.descend(number, fsm.PositionOf([16]byte(c.Document.Birth.HashKey), id))
}

// ShardOfHash is [Core.ShardOf] without the ID.
func (c *Core) ShardOfHash(user fsm.UserHash) *Shard {
	return c.descend(int(user.Spread()%uint64(c.Document.Birth.Shards)), user.Position())
}

// descend follows a position through the splits of one of the first shards.
func (c *Core) descend(number int, position fsm.Position) *Shard {
	for depth, later := 0, c.Children[number]; len(later) > 0; depth++ {
		if child := later[0]; position.GoesToChild(depth) {
			number, later = child, c.Children[child]
		} else {
			later = later[1:]
		}
	}
	return c.Shards[number]
}

// Established lists the shards but for a child whose split is under way.
func (c *Core) Established() []*Shard { return c.Shards[:document.Established(c.Document)] }

// Answerer returns the shard that answers for the users of s. That is s itself, or its parent while s is the child of a
// split and this node does not have its counts yet.
func (c *Core) Answerer(s *Shard) *Shard {
	if split, ok := c.Document.Splitting(); ok && split.Child == int(s.Number) && s.Counts() == nil {
		return c.Shards[split.Parent]
	}
	return s
}

// Replicas lists the replicas of this node that are whole.
func (c *Core) Replicas() (whole []*replica.Replica) {
	for _, s := range c.Shards {
		if r := s.Whole(); r != nil {
			whole = append(whole, r)
		}
	}
	return whole
}

// RaftGroups lists the groups of the replicas that are whole.
func (set *Set) RaftGroups() (all []*raftgroup.Group) {
	if c := set.Core(); c != nil {
		for _, r := range c.Replicas() {
			all = append(all, r.Group)
		}
	}
	return all
}

// SyncDocument waits until this node routes by all that the cluster group has committed.
func (set *Set) SyncDocument(ctx context.Context) error {
	if err := set.Cluster.Sync(ctx); err != nil {
		return err
	}
	return set.AwaitRouting(ctx)
}

// AwaitRouting waits for a core of the document that is stored now, which takes a moment.
func (set *Set) AwaitRouting(ctx context.Context) error {
	stored := set.Document.Stored().Revision
	if set.Await(ctx, func(c *Core) bool { return c.Document.Revision >= stored }) == nil {
		return &fault.Unknown{Reason: "this node has not received the cluster's latest state yet"}
	}
	return nil
}
