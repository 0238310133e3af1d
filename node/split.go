package node

import (
	"fmt"
	"time"

	"headcount/fsm"
	"headcount/internal/failpoint"
	"headcount/node/internal/groups"
	"headcount/node/internal/replica"
)

// half is the state of a child, between its parent's split and its own first snapshot.
type half struct {
	machine *fsm.Machine
	draft   *groups.Draft // nil if the split was not prepared here
	asOf    time.Time     // of the parent before the split; zero if that answered no reads
}

// Adopt makes this node's replica of a child, while the parent applies the split. If the document that has the
// child is not here yet, the parent does not wait for it: it leaves the half in memory, for the child. A crash
// loses nothing then, since the parent takes no snapshot until a majority has the child.
func (s *shard) Adopt(parent *replica.Replica, child uint32, build func() *fsm.Machine) {
	asOf, draft := parent.BeginSplit()
	n, h := s.node, &half{build(), draft, asOf}
	if int(child) >= len(n.core.Load().shards) {
		n.halves[child].Store(h)
		// If the document has come meanwhile, the child may have looked for its half already.
		if int(child) >= len(n.core.Load().shards) || n.halves[child].Swap(nil) == nil {
			return
		}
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
		h.draft.Discard()
		return nil
	}
	parent := groups.ShardName(uint32(placed.Parent))
	failpoint.Reach(failpoint.SplitBuilt, parent)
	if err := n.groups.SeedShard(s.number, h.machine, placed.Voters, h.draft); err != nil {
		return fmt.Errorf("splitting shard %d: %w", placed.Parent, err)
	}
	failpoint.Reach(failpoint.SplitSeeded, parent)
	if _, err := s.openReplica(replica.Start{Seed: h.machine, AsOf: h.asOf}); err != nil {
		return fmt.Errorf("splitting shard %d: %w", placed.Parent, err)
	}
	return nil
}
