package node

import (
	"cmp"
	"context"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/finding"
	"headcount/internal/wait"
)

const (
	// What a node needs beside its memberships: for the program, requests and Go's heap, and for the last
	// entries of each shard.
	memoryBase     = 80 << 20
	memoryPerShard = 20 << 20

	// memoryEvery bounds by how much bulk writes overrun the budget: about a megabyte.
	memoryEvery = 50 * time.Millisecond
	// reportedMemoryAge is how old the memory in a node's report may be: it is measured, and then fetched, in intervals.
	reportedMemoryAge = 3 * vitalsEvery
)

// MemoryBudget returns what memberships may take of a node's limit, once no node runs an older program.
func (o *Options) MemoryBudget(limit int64) int64 { return shareOf(o.roomFor(limit, o.Shards), true) }

// roomFor returns what is left of a limit after the node's reserve.
func (o *Options) roomFor(limit int64, shards int) int64 {
	beside := memoryBase + int64(shards)*(memoryPerShard+int64(o.QueueBytesMax)+o.OutboxMemoryBytes)
	return max(limit-max(beside, limit/4), limit/4)
}

// shareOf returns the part of some room that memberships may take. The rest is for undo records, splits and repairs.
// Older programs need half of it, because they hold two states while they install a snapshot.
func shareOf(room int64, upgraded bool) int64 {
	if upgraded {
		return room * 2 / 3
	}
	return room / 2
}

func (n *Node) budgetFor(limit int64, shards int) int64 {
	return shareOf(n.options.roomFor(limit, shards), n.document.Newest().StoresLeaves)
}

// ceilingFor returns what memberships may take for the moment of a split, which borrows the room of the queues.
func (o *Options) ceilingFor(limit int64, shards int) int64 {
	return max(limit-memoryBase-int64(shards)*memoryPerShard, o.roomFor(limit, shards))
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
	if full := m.full.Load(); full != nil && r.Op.IsPut() {
		m.refused.Note()
		return full.refusal
	}
	return nil
}

func (n *Node) watchMemory(ctx context.Context) {
	gauges := map[string]*gauge{n.options.Self.ID: {limit: n.options.MemoryLimit}} // of nodes that are down too
	wait.Every(ctx, memoryEvery, func() {
		if c := n.core.Load(); c != nil {
			n.endCostlyBackups(c)
			if full := n.whoIsFull(c, gauges); n.memory.full.Swap(full) == nil && full != nil {
				n.logger.Error(full.refusal.Reason)
			}
		}
	})
}

// endCostlyBackups ends a backup before what it keeps from being freed exceeds the node's memory. That is what writes
// and a split have overwritten, and the backup has not read yet.
func (n *Node) endCostlyBackups(c *core) {
	if n.options.MemoryLimit == 0 {
		return
	}
	held := c.replicas()
	kept, used := int64(0), int64(0)
	for _, r := range held {
		kept, used = kept+r.Machine.ViewBytes(), used+r.Machine.UsedBytes()
	}
	if kept > memoryPerShard && used+kept > n.options.ceilingFor(n.options.MemoryLimit, len(held)) {
		for _, s := range c.shards {
			s.frozen.close()
		}
	}
}

// whoIsFull names the first node whose shards exceed its budget, if there is one. A node that is known to be full comes
// before one of which that is only estimated.
func (n *Node) whoIsFull(c *core, gauges map[string]*gauge) *fullMemory {
	var known, estimated *fullMemory
	bytes, now := sync.OnceValue(c.usedBytes), time.Now()
	for _, id := range c.document.NodeIDs() {
		if gauges[id] == nil {
			gauges[id] = new(gauge)
		}
		g, isSelf := gauges[id], id == n.options.Self.ID
		r, heard := n.peers.Latest(id)
		if heard {
			g.limit = r.MemoryLimit
		}
		if g.limit == 0 {
			continue
		}
		used, shards := c.usedBy(id, bytes())
		first := &estimated
		if g.note(estimate{now, used, shards}); isSelf {
			first = &known
		} else if heard && r.Vitals != nil {
			first, used = &known, g.correct(r.Vitals.Memory.MembershipsBytes)
		}
		budget := n.budgetFor(g.limit, shards)
		if isSelf && n.memory.budget.Swap(budget) != budget && n.options.MemoryBudgetChanged != nil {
			n.options.MemoryBudgetChanged(shareOf(n.options.roomFor(g.limit, shards), true))
		}
		if used > budget && *first == nil && used > budget+n.overdraft(c, g.limit, shards, n.peers.Alive) {
			*first = newFullMemory(id, budget, g.limit)
		}
	}
	return cmp.Or(known, estimated)
}

// gauge is what is known of one node's memory. What that node reports is true, but too old to stop bulk writes in time.
// An estimate by the replicas and mirrors here is recent, but wrong by what either node has not swept yet. So the
// report counts, and the estimate adds what may have been written since.
type gauge struct {
	limit  int64
	recent []estimate // of the last [reportedMemoryAge], the oldest first
}

type estimate struct {
	at     time.Time
	bytes  int64
	shards int
}

func (g *gauge) note(e estimate) {
	g.recent = append(slices.DeleteFunc(g.recent, func(old estimate) bool { return e.at.Sub(old.at) > reportedMemoryAge }), e)
}

// correct returns the latest estimate, as far as a report allows it.
func (g *gauge) correct(reported int64) int64 {
	latest, grown := g.recent[len(g.recent)-1], int64(0)
	for _, e := range g.recent {
		if e.shards != latest.shards { // the report may be of other shards
			return latest.bytes
		}
		grown = max(grown, latest.bytes-e.bytes)
	}
	return min(max(latest.bytes, reported), reported+grown)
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

// reclaim sweeps this node's replicas, one at a time, until ctx ends. Entries alone would not do: there may be no writes
// to make them, and a replica whose snapshot was open has work left when its leader has none.
func (n *Node) reclaim(ctx context.Context) {
	isShort := func() bool {
		return n.memory.full.Load() != nil || finding.Has(n.reported(n.document.Newest()), finding.MemoryLow)
	}
	wait.Every(ctx, time.Second, func() {
		c := n.core.Load()
		if c == nil {
			return
		}
		for _, r := range c.replicas() {
			if r.SettledTerm() != 0 && r.Machine.IsReclaiming() && isShort() {
				r.Reclaim(r.Context())
			}
			r.Machine.Reclaim(r.Context())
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
