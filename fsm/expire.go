package fsm

import "headcount/fsm/internal/table"

// A membership whose bucket has ended leaves memory in three steps:
//
//	no longer counted   the next read         Machine.lockAt → moveReadWatermark
//	drained             the tick, an entry    replica.tick (package node) → Machine.Apply → applyTick → drain
//	its slot is freed   the entries after it  Machine.Apply → reclaim → table.Table.Sweep
//
// Only draining is replicated: the watermark, the counts, the digest. The read watermark depends
// on when this node was read last, and where a membership lies in its table, or whether a drained
// one still has a slot, differs between replicas. So no status, count or digest may depend on
// either: what is at or below the watermark is absent, freed or not.
//
// Tests: expire_test.go has each step, and the model tests compare them with a plain map.

// moveReadWatermark makes every segment's live count leave out the buckets up to this one,
// and no others. It is never below the watermark.
func (st *state) moveReadWatermark(to uint32) {
	if to == st.readWatermark {
		return
	}
	for _, s := range st.segments {
		if to > st.readWatermark {
			s.live -= s.histogram.Sum(st.histograms, st.readWatermark, to)
		} else {
			s.live += s.histogram.Sum(st.histograms, to, st.readWatermark)
		}
	}
	st.readWatermark = to
}

// applyTick drains what had expired at the scheduled instant and keeps the counts
// of that instant. A tick that is not above the last changes nothing but the time.
func (st *state) applyTick(t Tick) {
	st.setTime(max(st.time, t.Now, t.Scheduled))
	if t.Scheduled <= st.lastTick {
		return
	}
	st.lastTick = t.Scheduled
	st.drain(st.endedBucket(t.Scheduled))
	st.keepHistory(t.Scheduled)
}

// drain moves the watermark and subtracts the counts of the buckets up to it. It visits
// segments and buckets, no memberships.
func (st *state) drain(watermark uint32) {
	if watermark <= st.watermark {
		return
	}
	if st.readWatermark < watermark {
		st.moveReadWatermark(watermark)
	}
	st.watermark = watermark
	st.memberSum -= st.sums.drop(watermark)
	st.emptied.drop(watermark)
	for _, s := range st.segments {
		st.drainSegment(s)
	}
	if st.suppressed != nil {
		st.drainSegment(st.suppressed)
	}
}

func (st *state) drainSegment(s *segment) {
	n := s.histogram.Drop(st.histograms, st.watermark)
	s.stored -= n
	st.members -= n
	switch {
	case s.stored == 0:
		st.dropSegment(s)
	case n > 0 && !s.reclaiming:
		s.reclaiming = true
		st.reclaims.sweeps = append(st.reclaims.sweeps, sweep{segment: s, watermark: st.watermark})
	}
}

// reclaimSlots is how many slots one entry visits, to the end of the leaf in which it gets there.
const reclaimSlots = 4096

// reclaims is the memory that waits to be freed.
type reclaims struct {
	sweeps  []sweep   // at most one per segment, oldest first
	dropped []dropped // segments that are gone
	from    uint64    // how far the first of dropped is freed
}

// dropped is a segment that is gone, but for its table.
type dropped struct {
	table   table.Table
	seed    uint64
	emptied bool // it had memberships above the watermark, see emptySegment
}

// sweep is a pass over one segment for drained slots.
type sweep struct {
	segment   *segment
	from      uint64 // where it goes on
	watermark uint32 // when it began
}

// reclaim frees the drained slots of the next few leaves. It waits while a snapshot is
// held, for which it would have to copy them first.
func (st *state) reclaim() {
	if st.tables.Viewed() {
		return
	}
	r := &st.reclaims
	for visited := 0; visited < reclaimSlots; {
		switch {
		case len(r.dropped) > 0:
			visited += st.freeDropped()
		case len(r.sweeps) > 0:
			visited += st.sweepNext()
		default:
			return
		}
	}
}

// IsReclaiming reports whether the next entry would free memory.
func (m *Machine) IsReclaiming() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	return len(st.reclaims.dropped)+len(st.reclaims.sweeps) > 0 && !st.tables.Viewed()
}

// freeDropped frees a leaf of a segment that is gone.
func (st *state) freeDropped() (visited int) {
	r := &st.reclaims
	r.from, visited = st.freeLeaf(&r.dropped[0], r.from)
	if r.from == 0 {
		r.dropped[0] = dropped{}
		if r.dropped = r.dropped[1:]; len(r.dropped) == 0 {
			r.dropped = nil
		}
	}
	return visited
}

// freeLeaf frees the leaf at from, and says where the next one is, as [table.Table.Drop] does. The
// segment's number is free with the last one.
func (st *state) freeLeaf(d *dropped, from uint64) (next uint64, visited int) {
	if d.emptied {
		st.emptied.addDigests(d.seed, d.table.Leaf(st.tables, from), st.watermark)
	}
	if next, visited = d.table.Drop(st.tables, from); next == 0 {
		st.freeNumbers = append(st.freeNumbers, d.table.Owner)
	}
	return next, visited
}

// sweepNext sweeps a leaf. A segment goes to the end of the queue if the watermark
// has moved since its sweep began, so that frequent ticks starve none.
func (st *state) sweepNext() (visited int) {
	r := &st.reclaims
	first := &r.sweeps[0]
	s := first.segment
	gone := st.numbered[s.table.Owner] != s
	if !gone {
		first.from, visited = s.table.Sweep(st.tables, first.from, st.watermark)
		if first.from != 0 {
			return visited
		}
	}
	again := !gone && first.watermark < st.watermark
	r.sweeps[0] = sweep{}
	r.sweeps = r.sweeps[1:]
	if again {
		r.sweeps = append(r.sweeps, sweep{segment: s, watermark: st.watermark})
	}
	s.reclaiming = again
	return visited + 1
}
