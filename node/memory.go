package node

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"sync/atomic"
	"time"

	"headcount/fsm"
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
func (o *Options) MemoryBudget(limit int64) int64 {
	beside := memoryBase + int64(o.Shards)*(memoryPerShard+int64(o.QueueBytesMax)+o.OutboxMemoryBytes)
	return max(limit-max(beside, limit/4), limit/4) / 2
}

// memory keeps the memberships within what the smallest node can restart with. A follower cannot refuse what
// is committed, so the node that a client asks refuses for all: every node holds the same.
type memory struct {
	budget atomic.Int64               // 0: no node has a limit
	full   atomic.Pointer[NotApplied] // nil: puts are taken
}

// admit refuses what may need more memory while that is full.
func (m *memory) admit(r fsm.Record) error {
	if full := m.full.Load(); full != nil && r.Op == fsm.OpPut {
		return full
	}
	return nil
}

func (n *Node) watchMemory(ctx context.Context) {
	limits := map[string]int64{n.options.Self.ID: n.options.MemoryLimit} // of nodes that are down too
	every(ctx, memoryEvery, func() {
		c, smallest := n.core.Load(), ""
		for _, id := range n.document().NodeIDs() {
			if r, heard := n.peers.latest(id); heard {
				limits[id] = r.MemoryLimit
			}
			if limits[id] > 0 && (smallest == "" || limits[id] < limits[smallest]) {
				smallest = id
			}
		}
		var used, budget int64
		if c != nil && smallest != "" {
			budget = n.options.MemoryBudget(limits[smallest])
			for _, r := range c.replicas {
				used += r.machine.UsedBytes()
			}
		}
		if n.memory.budget.Store(budget); used <= budget {
			n.memory.full.Store(nil)
			return
		}
		full := &NotApplied{MemoryFull: true, RetryAfter: 5 * time.Second, Reason: fmt.Sprintf("memory is full: memberships may take %d MiB of the %d MiB "+
			"that node %s has. Give the nodes more, empty segments, or wait for a tick to remove what has expired", budget>>20, limits[smallest]>>20, smallest)}
		if n.memory.full.Swap(full) == nil {
			n.logger.Error(full.Reason)
		}
	})
}

// reclaim proposes empty entries while these free memory, and that is full: there are no writes to do it then.
func (r *replica) reclaim(ctx context.Context) {
	every(ctx, time.Second, func() {
		for full := r.memory.full.Load() != nil; full && r.machine.IsReclaiming(); pause(ctx, time.Millisecond) {
			if _, err := r.group.Apply(ctx, fsm.AppendBatchHeader(nil, r.stamp())); err != nil {
				break // the next round, or the next leader, goes on
			}
		}
	})
}

// Restore implements [raft.FSM]. It frees the old state at once: the garbage collector does not know its size.
func (m digestingMachine) Restore(snapshot io.ReadCloser) error {
	defer runtime.GC()
	return m.Machine.Restore(snapshot)
}
