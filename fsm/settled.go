package fsm

import (
	"slices"

	"headcount/fsm/internal/table"
)

const (
	// The backlog that [Machine.Settled] reads under the lock, in some milliseconds.
	settledRowsMax  = 50_000
	settledBytesMax = 2 << 20
)

// Settled holds the counts of the memberships that a database must have even though it lacks the backlog: the last entries of
// the outbox.
type Settled struct {
	Index   uint64              // the log index of the counts
	Counts  map[string]int64    // memberships by title, without those that Written names
	Written map[string][]string // by user ID, the titles that the backlog writes; "" stands for all titles
	Changed []string            // the titles that the backlog empties or replaces; their counts mean nothing
}

// Settled counts the memberships that last beyond the Unix time at, and that a database must have if it has the outbox up to
// the index cursor. ok is false if the backlog is too large or partly dropped, or if reads have already passed at. Settled
// may read from disk.
func (m *Machine) Settled(cursor uint64, at int64) (s Settled, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	s = Settled{Index: st.index, Counts: make(map[string]int64, len(st.segments)), Written: make(map[string][]string)}
	ended := st.endedBucket(at)
	if ended < st.readWatermark || !s.readBacklog(st.outbox, cursor) {
		return s, false
	}
	for title, segment := range st.segments {
		if left := segment.live - segment.histogram.Sum(st.histograms, st.readWatermark, ended); left > 0 {
			s.Counts[title] = left
		}
	}
	var row []table.Membership
	for id, titles := range s.Written {
		key := st.keyOf([]byte(id))
		row = st.tableOf(key).AppendRow(row[:0], key)
		for _, x := range row {
			if segment := st.segmentOf(x, ended); segment != nil && (slices.Contains(titles, segment.title) || slices.Contains(titles, "")) {
				s.Counts[segment.title]--
			}
		}
	}
	return s, true
}

// readBacklog reports whether it has read all entries above the cursor.
func (s *Settled) readBacklog(o *outbox, cursor uint64) bool {
	blocks, bytes := o.after(cursor, settledRowsMax), int64(0)
	for i := range blocks {
		bytes += blocks[i].bytes
	}
	if o.dropped > cursor || bytes > settledBytesMax || len(blocks) > 0 && blocks[len(blocks)-1].last < o.last() {
		return false
	}
	for i := range blocks {
		for e := range entriesOf(blocks[i].read()) {
			if e.index <= cursor {
				continue
			}
			for r := range e.all() {
				if titles := s.Written[string(r.ID)]; r.Op.IsWholeSegment() {
					s.Changed = append(s.Changed, string(r.Segment), string(r.With))
				} else if !slices.Contains(titles, string(r.Segment)) {
					s.Written[string(r.ID)] = append(titles, string(r.Segment))
				}
			}
		}
	}
	return true
}
