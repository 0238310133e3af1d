package fsm

import (
	"slices"
	"sort"
	"strings"
)

// HistoryPoint holds the count of every segment at one tick. It is immutable.
type HistoryPoint struct {
	At     int64    // the scheduled instant of the tick, Unix seconds
	Titles []string // the segments that had members, sorted
	Counts []int64  // Counts[i] belongs to Titles[i], > 0
	Note   []byte   // the tick's note, if it has one: see [AppendNote]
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

// History returns the history points that the machine keeps, oldest first. Their slices belong to the machine: do not modify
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

// HistoryRange returns some of the counts at the tick scheduled for at (Unix seconds): those of the first limit titles that begin
// with prefix and sort behind after. kept is false if the history does not have that tick. The slices belong to the machine: do not
// modify them.
func (m *Machine) HistoryRange(at int64, prefix, after string, limit int) (titles []string, counts []int64, kept bool) {
	p, kept := m.historyPoint(at)
	first := sort.Search(len(p.Titles), func(i int) bool { return p.Titles[i] >= prefix && p.Titles[i] > after })
	end := first + sort.Search(min(len(p.Titles)-first, limit), func(i int) bool { return !strings.HasPrefix(p.Titles[first+i], prefix) })
	return p.Titles[first:end:end], p.Counts[first:end:end], kept
}

// HistoryBytes estimates how many bytes the history takes in a snapshot, where each point repeats its titles.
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

// HistoryCount is the count of one segment at one tick.
type HistoryCount struct {
	At        int64 // the scheduled instant of the tick, Unix seconds
	Count     int64 // 0 if the segment had no members
	CountedAt int64 // when a late tick was counted, Unix seconds; 0 if the tick was on time
}

// SegmentHistory returns the segment's count at each kept tick whose scheduled instant (Unix seconds) lies in [from, to],
// oldest first. A tick at which the segment had no members has the count 0, so all segments give the same ticks. The result
// has at most [Settings.HistoryPoints] elements.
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
