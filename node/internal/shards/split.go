package shards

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
func (s *Shard) Adopt(parent *replica.Replica, child uint32, build func() *fsm.Machine) {
	asOf, draft := parent.BeginSplit()
	set, h := s.set, &half{build(), draft, asOf}
	if int(child) >= len(set.Core().Shards) {
		set.halves[child].Store(h)
		// If the document has come meanwhile, the child may have looked for its half already.
		if int(child) >= len(set.Core().Shards) || set.halves[child].Swap(nil) == nil {
			return
		}
	}
	if err := set.Core().Shards[child].seed(h); err != nil {
		set.Fatal(err)
	}
}

// seedEarlyHalf makes the replica of a half that was there before the document.
func (s *Shard) seedEarlyHalf() error {
	if h := s.set.halves[s.Number].Swap(nil); h != nil {
		defer s.set.Garbage.Notify()
		return s.seed(h)
	}
	return nil
}

// seed writes and opens this node's replica of a child. It does not if there is one, or if the child has begun without
// it: then this node may have had one and deleted it.
func (s *Shard) seed(h *half) error {
	s.opening.Lock()
	defer s.opening.Unlock()
	set := s.set
	placed := set.Core().Placed[s.Number]
	if !placed.New || !placed.IsOn(set.Self) || s.set.Groups.HasShard(s.Number) {
		h.draft.Discard()
		return nil
	}
	parent := groups.ShardName(uint32(placed.Parent))
	failpoint.Reach(failpoint.SplitBuilt, parent)
	if err := set.Groups.SeedShard(s.Number, h.machine, placed.Voters, h.draft); err != nil {
		return fmt.Errorf("splitting shard %d: %w", placed.Parent, err)
	}
	failpoint.Reach(failpoint.SplitSeeded, parent)
	if _, err := s.openReplica(replica.Start{Seed: h.machine, AsOf: h.asOf}); err != nil {
		return fmt.Errorf("splitting shard %d: %w", placed.Parent, err)
	}
	return nil
}
