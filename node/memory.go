package node

import (
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/replica"
)

const (
	// What a node needs beside its memberships: for the program, requests and Go's heap, and for the last
	// entries of each shard.
	memoryBase     = 80 << 20
	memoryPerShard = 20 << 20

	// memoryEvery bounds by how much bulk writes overrun the budget: about a megabyte.
	memoryEvery = 50 * time.Millisecond
)

// MemoryBudget returns what memberships may take of a node's limit. They are there twice while a snapshot from
// another node is installed, and up to twice while one is written.
func (o *Options) MemoryBudget(limit int64) int64 { return o.budgetFor(limit, o.Shards) }

func (o *Options) budgetFor(limit int64, shards int) int64 {
	beside := memoryBase + int64(shards)*(memoryPerShard+int64(o.QueueBytesMax)+o.OutboxMemoryBytes)
	return max(limit-max(beside, limit/4), limit/4) / 2
}

// ceilingFor returns what memberships may take for the moment of a split, which borrows the room of the queues.
func (o *Options) ceilingFor(limit int64, shards int) int64 {
	return max(limit-memoryBase-int64(shards)*memoryPerShard, 2*o.budgetFor(limit, shards))
}

// memory keeps the memberships within what each node can restart with. A follower cannot refuse what
// is committed, so the node that a client asks refuses for all: every shard has users of every segment.
type memory struct {
	budget  atomic.Int64               // of this node; 0: it has no limit
	full    atomic.Pointer[fullMemory] // nil: puts are taken
	refused finding.Refusals
	garbage wait.Wakeup // of freeGarbage

	busy [cluster.ShardsMax]atomic.Bool // the shards that this node leads, and whose rate asks for the memory of a split
}

// fullMemory is a node's memory being full, for clients and for operators.
type fullMemory struct {
	refusal *NotApplied
	finding finding.Finding
}

func newFullMemory(id string, budget, limit int64) *fullMemory {
	f := finding.New(finding.MemoryFull, "memory is full: memberships may take %d MiB of the %d MiB that node %s has, so new and renewed ones are refused", budget>>20, limit>>20, id).On(id)
	return &fullMemory{refusal: &NotApplied{MemoryFull: true, RetryAfter: 5 * time.Second, Reason: f.String()}, finding: f}
}

// admit refuses what may need more memory while that is full.
func (m *memory) admit(r fsm.Record) error {
	if full := m.full.Load(); full != nil && r.Op == fsm.OpPut {
		m.refused.Note()
		return full.refusal
	}
	return nil
}

func (n *Node) watchMemory(ctx context.Context) {
	limits := map[string]int64{n.options.Self.ID: n.options.MemoryLimit} // of nodes that are down too
	wait.Every(ctx, memoryEvery, func() {
		if c := n.core.Load(); c != nil {
			if full := n.whoIsFull(c, limits); n.memory.full.Swap(full) == nil && full != nil {
				n.logger.Error(full.refusal.Reason)
			}
		}
	})
}

// whoIsFull names the first node whose shards exceed its budget, if there is one.
func (n *Node) whoIsFull(c *core, limits map[string]int64) (full *fullMemory) {
	bytes := sync.OnceValue(c.usedBytes)
	for _, id := range c.document.NodeIDs() {
		if r, heard := n.peers.Latest(id); heard {
			limits[id] = r.MemoryLimit
		}
		if limits[id] == 0 {
			continue
		}
		used, shards := c.usedBy(id, bytes())
		budget := n.options.budgetFor(limits[id], shards)
		if id == n.options.Self.ID && n.memory.budget.Swap(budget) != budget && n.options.MemoryBudgetChanged != nil {
			n.options.MemoryBudgetChanged(budget)
		}
		if used > budget && full == nil && used > budget+n.overdraft(c, limits[id], shards, n.peers.Alive) {
			full = newFullMemory(id, budget, limits[id])
		}
	}
	return full
}

// usedBytes returns the memory of a replica of each shard, as far as that is known.
func (c *core) usedBytes() map[int]int64 {
	bytes := make(map[int]int64)
	for number, s := range c.established() {
		if of := s.counts(); of != nil {
			bytes[number] = of.UsedBytes()
		}
	}
	return bytes
}

// usedBy adds up the shards of a node.
func (c *core) usedBy(id string, bytes map[int]int64) (used int64, shards int) {
	for number, placed := range c.placed {
		if placed.IsOn(id) {
			used, shards = used+bytes[number], shards+1
		}
	}
	return used, shards
}

// reclaim is a duty of a shard's leader while any node's memory is low or full. Only entries free memory, and there
// may be no writes to make them.
func (n *Node) reclaim(ctx context.Context, r *replica.Replica) {
	wait.Every(ctx, time.Second, func() {
		if n.memory.full.Load() != nil || r.Machine.IsReclaiming() && finding.Has(n.reported(n.document.Newest()), finding.MemoryLow) {
			r.Reclaim(ctx)
		}
	})
}

// freeGarbage frees the states that splits and moves leave, until ctx ends: the garbage collector does not know
// their size.
func (m *memory) freeGarbage(ctx context.Context) {
	for {
		m.garbage.Await(ctx.Done(), 0)
		if wait.Pause(ctx, time.Second); ctx.Err() != nil { // for their last readers
			return
		}
		debug.FreeOSMemory()
	}
}
