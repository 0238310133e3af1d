package fsm

// CountsAt calls visit with the number of memberships of each segment that will still be live at the instant at (Unix seconds)
// unless they are renewed. It skips segments without any, visits in no particular order, and returns the log index at which it
// has counted. An instant in the past gives the present counts. [Machine.Counts] explains the argument now. The function visit
// runs under the machine's lock: it must be quick and must not call the machine.
func (m *Machine) CountsAt(now, at int64, visit func(title string, count int64)) (index uint64) {
	defer m.lockAt(now).Unlock()
	st := m.mu.state
	ended := max(st.readWatermark, st.endedBucket(at))
	for title, s := range st.segments {
		if left := s.live - s.histogram.Sum(st.histograms, st.readWatermark, ended); left > 0 {
			visit(title, left)
		}
	}
	return st.index
}

// Forecast adds to counts[i] the number of the segment's memberships that will still be live at instants[i] (Unix seconds)
// unless they are renewed, and returns the log index at which it has counted. Because it adds, several shards can fill the
// same counts in turn. The two slices must be equally long, and instants must ascend. An instant in the past gives the present
// count. [Machine.Counts] explains the argument now.
func (m *Machine) Forecast(now int64, title []byte, instants, counts []int64) (index uint64) {
	defer m.lockAt(now).Unlock()
	st := m.mu.state
	s := st.segments[string(title)]
	if s == nil {
		return st.index
	}
	left, from := s.live, st.readWatermark
	for i, at := range instants {
		ended := max(from, st.endedBucket(at))
		left -= s.histogram.Sum(st.histograms, from, ended)
		counts[i] += left
		from = ended
	}
	return st.index
}
