package fsm

import (
	"strconv"
	"strings"
)

// A tick that is owed after downtime, or after the clocks were corrected, keeps counts of a later
// moment than its scheduled instant: who had left by then is missing. Before a late tick, a
// leader marks it in the log.
//
// A mark is a batch without records, from an origin of its own. So every version of this program
// applies it in the same way, and finds it in snapshots and digests.

// lateTicksOrigin begins the names of such origins; the first instant follows. The epoch of the
// batch is the first instant too, its sequence is the time of the mark.
const lateTicksOrigin = "late ticks since "

// AppendLateTicks appends the entry that marks ticks as late. It covers the ticks scheduled from first up to more than a
// bucket's width before now, and records now as the time at which they are counted. Both instants are Unix seconds.
func AppendLateTicks(dst []byte, first, now int64) []byte {
	return AppendBatch(AppendBatchHeader(dst, now), Batch{
		Origin: lateTicksOrigin + strconv.FormatInt(first, 10), Epoch: uint64(first), Sequence: uint64(now),
	})
}

// lateTicks are the ticks scheduled in [first, last], counted at another time. All are Unix seconds.
type lateTicks struct{ first, last, countedAt int64 }

func (st *state) lateTicks() (all []lateTicks) {
	for name, o := range st.origins {
		if strings.HasPrefix(name, lateTicksOrigin) {
			all = append(all, lateTicks{int64(o.epoch), int64(o.sequence) - st.bucketSeconds - 1, int64(o.sequence)})
		}
	}
	return all
}

// countedAt returns when the tick of a scheduled instant was counted, 0 if that was in time.
func countedAt(marks []lateTicks, scheduled int64) int64 {
	var last lateTicks // a later leader marks anew what is left to do
	for _, m := range marks {
		if m.first <= scheduled && scheduled <= m.last && m.first >= last.first {
			last = m
		}
	}
	return last.countedAt
}

// TickCountedAt returns when the tick of a scheduled instant was counted, if [AppendLateTicks] has marked it as late, and
// otherwise 0. Both times are Unix seconds.
func (m *Machine) TickCountedAt(scheduled int64) int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return countedAt(m.mu.state.lateTicks(), scheduled)
}
