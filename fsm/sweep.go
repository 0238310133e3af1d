package fsm

import (
	"context"

	"headcount/fsm/internal/table"
	"headcount/internal/pace"
)

const (
	// sweepMembers is how many memberships an entry sweeps at least, to the end of the leaf in which it gets there.
	sweepMembers = 2048

	// rebuiltListsMax bounds the indexes that one pass replaces, counted in full ones. They are in memory twice until it ends.
	rebuiltListsMax = 128
)

// sweepMembersFor returns how many memberships an entry with so many records sweeps. It is several for each, or bulk
// writes could add memberships faster than they are removed. An entry of none is proposed for the sweep alone.
func sweepMembersFor(records int) int {
	if records == 0 {
		return 16 * sweepMembers
	}
	return max(sweepMembers, 4*records)
}

// sweep is a pass over the table, a few leaves with each entry and with each step of [Machine.Reclaim]. It removes the
// memberships that were drained, or whose segments were emptied, before it began. It also makes stale indexes anew.
type sweep struct {
	wanted  bool // there is work for another pass
	running bool
	clean   bool // that work is only to make indexes that are missing, as after a restore

	from      uint64 // where it goes on
	watermark uint32 // when it began
	views     uint64 // how many had been opened by then: only those may need what it removes
}

func (s *sweep) want() { s.wanted, s.clean = true, false }

// hasGarbage reports whether the table may have memberships that a pass would remove.
func (s *sweep) hasGarbage() bool { return (s.wanted || s.running) && !s.clean }

// canSweep reports whether there is work that can be done now. A snapshot needs even the memberships of emptied
// segments: see emptySegment. A division does the work itself, or leaves it to its halves.
func (st *state) canSweep() bool {
	if st.division != nil {
		return false
	}
	if st.sweep.running {
		return !st.table.IsPinned() && st.table.ClosedUpTo(st.sweep.views)
	}
	return st.sweep.wanted && !st.table.IsPinned()
}

// IsReclaiming reports whether the next entry, or [Machine.Reclaim], would free memory.
func (m *Machine) IsReclaiming() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.canSweep()
}

// Reclaim sweeps without entries, and yields to writes meanwhile. It returns when ctx ends or nothing can be swept now:
// an open snapshot may leave work for a later call. The machine's results are the same with and without it.
func (m *Machine) Reclaim(ctx context.Context) {
	m.unborn.Wait()
	for pacer := pace.New(); ctx.Err() == nil && m.IsReclaiming(); pacer.Yield(ctx) {
		m.mu.Lock()
		m.mu.state.reclaim(sweepMembers)
		m.mu.Unlock()
	}
}

// reclaim sweeps about so many memberships.
func (st *state) reclaim(members int) {
	for members > 0 && st.canSweep() {
		if !st.sweep.running {
			st.beginSweep()
			continue
		}
		next, visited := st.table.Sweep(st.sweep.from, st.isGarbage)
		members -= max(visited, 1)
		if st.sweep.from = next; next == 0 {
			st.endSweep()
		}
	}
}

func (st *state) beginSweep() {
	st.sweep = sweep{running: true, clean: st.sweep.clean, watermark: st.watermark, views: st.table.Opened()}
	rebuilt := int64(0)
	for _, s := range st.numbered {
		switch {
		case s == nil:
		case s.stage == emptied:
			s.stage = swept
		case s.index.missing:
			s.index.rebuilding = s.index.isStale(st.hints, s.stored) || st.sweep.clean && s.stored <= int64(st.hints.ListMax)
		case !s.index.isStale(st.hints, s.stored):
		case rebuilt < rebuiltListsMax*int64(st.hints.ListMax):
			s.index.rebuilding = true
			rebuilt += s.stored
		default:
			st.sweep.wanted = true
		}
	}
}

// isGarbage is called for every membership that the sweep visits.
func (st *state) isGarbage(x table.Membership) bool {
	if x.Bucket <= st.sweep.watermark {
		return true
	}
	s := st.numbered[x.Segment]
	if s == nil {
		return false // drained since the pass began
	}
	if s.stage == swept {
		st.emptied.addDigest(s.seed, x, st.watermark)
		return true
	}
	s.index.visit(st.hints, x.Key)
	return false
}

func (st *state) endSweep() {
	st.sweep.running = false
	for _, s := range st.numbered {
		switch {
		case s == nil:
		case s.stage == swept:
			st.freeNumber(s)
		default:
			s.index.finish(st.hints)
		}
	}
}
