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

// Settled counts the memberships that a database must have although it lacks the end of the outbox.
type Settled struct {
	Index   uint64
	Counts  map[string]int64    // by title, without what is Written
	Written map[string][]string // by user ID, the titles in that end of the outbox; "" stands for all
	Changed []string            // the titles that it empties or replaces, whose counts mean nothing
}

// Settled counts those that last beyond an instant, for a database that has the entries up to cursor. It reports false if
// the database lacks too much, or the instant has passed. It may read from disk.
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
