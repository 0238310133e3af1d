package fsm

import "headcount/internal/audience"

// Pending counts, for each title, the members whose memberships last beyond the Unix time horizon, and the writes in the
// outbox after the index cursor. It also returns the shard's [Shape]. The slice is nil if some of those writes have left the
// outbox, or if there are many more than rowsMax of them. Pending may read from disk.
func (m *Machine) Pending(horizon int64, cursor uint64, titles []string, rowsMax int) ([]audience.Pending, Shape) {
	pending, byTitle := make([]audience.Pending, len(titles)), make(map[string]*audience.Pending)
	m.mu.RLock()
	st, shape := m.mu.state, m.Shape()
	for i, title := range titles {
		byTitle[title] = &pending[i]
		if s := st.segments[title]; s != nil {
			pending[i].Members = s.live - s.histogram.Sum(st.histograms, st.readWatermark, max(st.endedBucket(horizon), st.readWatermark))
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
				erasures += countWrites(e, byTitle)
			}
		}
	}
	for _, each := range byTitle {
		each.Removals += erasures
	}
	return pending, shape
}

// countWrites adds the writes of an entry to their titles, except for the erasures, whose number it returns.
func countWrites(e outboxEntry, byTitle map[string]*audience.Pending) (erasures int64) {
	for r := range e.all() {
		switch p := byTitle[string(r.Segment)]; {
		case r.Op == OpErase || r.Op == OpSuppress:
			erasures++
		case r.Op.IsWholeSegment():
			for title, each := range byTitle {
				each.Rewritten = each.Rewritten || title == string(r.Segment) || title == string(r.With)
			}
		case p != nil && r.Op == OpDelete:
			p.Removals++
		case p != nil:
			p.Additions++
		}
	}
	return erasures
}
