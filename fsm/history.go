package fsm

import "slices"

// HistoryPoint is what every segment counted at one tick. It is immutable.
type HistoryPoint struct {
	At     int64    // Unix seconds: the scheduled instant
	Titles []string // sorted
	Counts []int64  // Counts[i] belongs to Titles[i], > 0
	Note   []byte   // see [AppendNote]
}

// keptPoint is a point with its digest, which takes long to compute.
type keptPoint struct {
	HistoryPoint
	sum uint64
}

// keepHistory adds a point. The buckets up to the instant have just been drained,
// so what is stored is what is counted.
func (st *state) keepHistory(at int64) {
	p := HistoryPoint{At: at, Titles: st.sortedTitles()}
	p.Counts = make([]int64, len(p.Titles))
	for i, title := range p.Titles {
		p.Counts[i] = st.segments[title].stored
	}
	st.addHistory(p)
	st.trimHistory()
}

// addHistory adds the next point. The titles are the same as at the tick before as a rule, and
// are then kept once.
func (st *state) addHistory(p HistoryPoint) {
	if n := len(st.history); n > 0 && slices.Equal(st.history[n-1].Titles, p.Titles) {
		p.Titles = st.history[n-1].Titles
	}
	kept := keptPoint{p, p.digest()}
	st.history = append(st.history, kept)
	st.historySum += kept.sum
}

func (st *state) trimHistory() {
	for uint64(len(st.history)) > st.settings.HistoryPoints {
		st.historySum -= st.history[0].sum
		st.history[0] = keptPoint{}
		st.history = st.history[1:]
	}
}

// History returns the points kept, oldest first. They are shared: do not write to
// them.
func (m *Machine) History() []HistoryPoint {
	m.mu.RLock()
	defer m.mu.RUnlock()
	points := make([]HistoryPoint, len(m.mu.state.history))
	for i := range points {
		points[i] = m.mu.state.history[i].HistoryPoint
	}
	return points
}

// HistoryBytes estimates what the history takes of a snapshot, in which each point has its titles.
func (m *Machine) HistoryBytes() int64 {
	const besideTitle = 4 // its length and its count
	m.mu.RLock()
	defer m.mu.RUnlock()
	history := m.mu.state.history
	if len(history) == 0 {
		return 0
	}
	bytes := 0
	for _, title := range history[len(history)-1].Titles {
		bytes += len(title) + besideTitle
	}
	return int64(len(history)) * int64(bytes)
}

// HistoryCount is what one segment counted at one tick.
type HistoryCount struct {
	At        int64 // Unix seconds: the scheduled instant
	Count     int64 // 0 where the segment had nobody
	CountedAt int64 // Unix seconds; 0 if that was in time
}

// SegmentHistory returns what the segment counted at the ticks kept whose scheduled
// instants (Unix seconds) lie in [from, to], oldest first: 0 where it had nobody, so
// that every tick kept has its element, whatever the segment. There are at most
// [Settings].HistoryPoints.
func (m *Machine) SegmentHistory(title []byte, from, to int64) []HistoryCount {
	m.mu.RLock()
	defer m.mu.RUnlock()
	late := m.mu.state.lateTicks()
	var counts []HistoryCount
	for _, p := range m.mu.state.history {
		if p.At < from || p.At > to {
			continue
		}
		c := HistoryCount{At: p.At, CountedAt: countedAt(late, p.At)}
		if i, found := slices.BinarySearch(p.Titles, string(title)); found {
			c.Count = p.Counts[i]
		}
		counts = append(counts, c)
	}
	return counts
}
