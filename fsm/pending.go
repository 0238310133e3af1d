package fsm

import "headcount/internal/audience"

// Pending counts, for each operand, the memberships that last beyond the Unix time horizon, and the writes in the
// outbox after the index cursor. It also returns the shard's [Shape]. The slice is nil if some of those writes have left the
// outbox, or if there are many more than rowsMax of them. Pending may read from disk.
func (m *Machine) Pending(horizon int64, cursor uint64, operands audience.Operands, rowsMax int) ([]audience.Pending, Shape) {
	pending, named := make([]audience.Pending, len(operands)), audience.NewMatcher(operands)
	m.mu.RLock()
	st, shape := m.mu.state, m.Shape()
	for operand, own := range st.segmentsOf(named) {
		for _, s := range own {
			pending[operand].Members += st.membersAfter(s, max(st.endedBucket(horizon), st.readWatermark))
		}
	}
	blocks := st.outbox.after(cursor, rowsMax+1)
	isWhole := st.outbox.dropped <= cursor && (len(blocks) == 0 || blocks[len(blocks)-1].last == st.outbox.last())
	m.mu.RUnlock()
	if !isWhole {
		return nil, shape
	}
	var erasures int64
	for i := range blocks {
		for e := range entriesOf(blocks[i].read()) {
			if e.index > cursor {
				erasures += countWrites(e, named, pending)
			}
		}
	}
	for i := range pending {
		pending[i].Removals += erasures
	}
	return pending, shape
}

// countWrites adds the writes of an entry to their operands, except for the erasures, whose number it returns.
func countWrites(e outboxEntry, named *audience.Matcher, pending []audience.Pending) (erasures int64) {
	add := func(title []byte, more audience.Pending) {
		for operand := range named.Matching(string(title)) {
			pending[operand].Add(more)
		}
	}
	for r := range e.all() {
		switch {
		case r.Op == OpErase || r.Op == OpSuppress:
			erasures++
		case r.Op.IsWholeSegment():
			add(r.Segment, audience.Pending{Rewritten: true})
			add(r.With, audience.Pending{Rewritten: true})
		case r.Op == OpDelete:
			add(r.Segment, audience.Pending{Removals: 1})
		default:
			add(r.Segment, audience.Pending{Additions: 1})
		}
	}
	return erasures
}
