package node

import (
	"context"
	"fmt"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
)

// proposeSplits writes the splits of the document to the shard's log, until ctx ends.
func (r *replica) proposeSplits(ctx context.Context) {
	var split cluster.Split
	isOwed := func(c *core) (splitting bool) {
		split, splitting = c.document.Splitting()
		return splitting && split.Parent == int(r.shard) && !r.machine.Shape().HasChild(split.Child)
	}
	for ctx.Err() == nil && r.node.awaitCore(ctx, isOwed) != nil {
		failpoint.Reach(failpoint.SplitNoted, r.group.Name())
		began := time.Now()
		if _, err := r.group.Apply(ctx, fsm.AppendSplit(nil, uint32(split.Child))); err != nil {
			wait.Pause(ctx, retryPauseMax)
			continue
		}
		failpoint.Reach(failpoint.SplitApplied, r.group.Name())
		r.submitted.Store(0)
		r.logger.Info("shard split", "child", split.Child, "took", time.Since(began).Round(time.Millisecond))
	}
}

// half is the state of a child, between its parent's split and its own first snapshot.
type half struct {
	build func() *fsm.Machine
	asOf  time.Time // of the parent before the split; zero if that answered no reads
}

// adopt makes this node's replica of a child, while the parent applies the split. If the document that has the
// child is not here yet, the parent does not wait for it: it leaves the half in memory, for the child. A crash
// loses nothing then, since the parent takes no snapshot until a majority has the child.
func (r *replica) adopt(child uint32, build func() *fsm.Machine) {
	n, h := r.node, &half{build: build}
	r.halving.Store(true)
	if r.answers.Load() {
		h.asOf, _ = r.progress.asOf(r.machine.Index())
	}
	switch c := n.core.Load(); {
	case int(child) >= len(c.shards):
		machine := build()
		h.build = func() *fsm.Machine { return machine }
		n.halves[child].Store(h)
		// If the document has come meanwhile, the child may have looked for its half already.
		if int(child) >= len(n.core.Load().shards) || n.halves[child].Swap(nil) == nil {
			return
		}
	case !c.placed[child].New:
		return
	}
	if err := n.core.Load().shards[child].seed(h); err != nil {
		n.options.Fatal(err)
	}
}

// seedEarlyHalf makes the replica of a half that was there before the document.
func (s *shard) seedEarlyHalf() error {
	if h := s.node.halves[s.number].Swap(nil); h != nil {
		defer s.node.memory.garbage.Notify()
		return s.seed(h)
	}
	return nil
}

// seed writes and opens this node's replica of a child. It does not if there is one, or if the child has begun without
// it: then this node may have had one and deleted it.
func (s *shard) seed(h *half) error {
	s.opening.Lock()
	defer s.opening.Unlock()
	n := s.node
	placed := n.core.Load().placed[s.number]
	if !placed.New || !placed.IsOn(n.options.Self.ID) || s.node.groups.HasShard(s.number) {
		return nil
	}
	machine, parent := h.build(), groups.ShardName(uint32(placed.Parent))
	failpoint.Reach(failpoint.SplitBuilt, parent)
	if err := n.groups.SeedShard(s.number, machine, placed.Voters); err != nil {
		return fmt.Errorf("splitting shard %d: %w", placed.Parent, err)
	}
	failpoint.Reach(failpoint.SplitSeeded, parent)
	made, err := s.openReplica(machine, false)
	if err != nil {
		return fmt.Errorf("splitting shard %d: %w", placed.Parent, err)
	}
	if !h.asOf.IsZero() {
		made.progress.expect(mark{at: h.asOf})
		made.answers.Store(true)
	}
	return nil
}

func (r *replica) hasNewChild(c *core) bool {
	return r.machine.Shape().Children>>len(c.established()) != 0
}

// tidyAfterSplits frees the state from before a split, and has a snapshot taken, so that neither a restart nor a
// move needs the whole of it again.
func (r *replica) tidyAfterSplits() {
	for {
		if r.halved.Await(r.ctx.Done(), 0); r.ctx.Err() != nil {
			return
		}
		r.node.memory.garbage.Notify()
		r.node.awaitCore(r.ctx, func(c *core) bool { return !r.hasNewChild(c) && !c.placed[r.shard].IsMoving() })
		r.group.WantSnapshot()
	}
}
