package fsm

import (
	"cmp"
	"slices"
	"time"
)

// expiringHold is for how long [Machine.Expiring] keeps the lock at a time. It is a time and not a number of segments,
// because one segment can take a thousand times as long as another.
const expiringHold = 500 * time.Microsecond

// CountsAtTick returns the count of each title at the tick scheduled for at (Unix seconds), with 0 for a segment that had no
// members. kept is false if the history does not have that tick. CountsAtTick is fastest if the titles are sorted.
func (m *Machine) CountsAtTick(at int64, titles []string) (counts []int64, kept bool) {
	p, kept := m.historyPoint(at)
	if !kept {
		return nil, false
	}
	counts = make([]int64, len(titles))
	for i, title := range titles {
		if place, found := slices.BinarySearch(p.Titles, title); found {
			counts[i] = p.Counts[place]
		}
	}
	return counts, true
}

func (m *Machine) historyPoint(at int64) (HistoryPoint, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	history := m.mu.state.history
	i, found := slices.BinarySearchFunc(history, at, func(p keptPoint, at int64) int { return cmp.Compare(p.At, at) })
	if !found {
		return HistoryPoint{}, false
	}
	return history[i].HistoryPoint, true
}

// Expiring returns, for each title, the number of live memberships at now, and how many of them expire by the instant by
// unless they are renewed. Both instants are Unix seconds, and [Machine.Counts] explains the argument now. The two numbers of
// a segment belong to the same log index, but entries may be applied between one segment and the next.
func (m *Machine) Expiring(now, by int64, titles []string) (live, expiring []int64) {
	live, expiring = make([]int64, len(titles)), make([]int64, len(titles))
	for done := 0; done < len(titles); {
		done += m.someExpiring(now, by, titles[done:], live[done:], expiring[done:])
	}
	return live, expiring
}

// someExpiring holds the lock once, and returns how many of the titles it got to.
func (m *Machine) someExpiring(now, by int64, titles []string, live, expiring []int64) int {
	const stride = 16 // segments between two looks at the clock
	defer m.lockAt(now).Unlock()
	st, began := m.mu.state, time.Now()
	ended := max(st.readWatermark, st.endedBucket(by))
	for i, title := range titles {
		if i%stride == stride-1 && time.Since(began) > expiringHold {
			return i
		}
		if s := st.segments[title]; s != nil {
			live[i], expiring[i] = s.live, s.histogram.Sum(st.histograms, st.readWatermark, ended)
		}
	}
	return len(titles)
}
