package fsm

import "sync"

// board is a copy of the live counts as they were after the last whole entry. It has a lock of its own, so a count
// does not wait while the next entry is applied. The state notes what an entry changes, and [Machine.post] repeats
// that here at once.
//
// Whenever the machine's lock is free, the board agrees with the state. Its lock is taken after the machine's.
type board struct {
	sync.RWMutex
	index    uint64
	shape    Shape
	marks    readMarks
	settings Settings
	full     bool              // the outbox was full; spooling may have made room since
	titles   []string          // by the number of the segment; "" for what is not counted
	counts   []int64           // likewise; meaningless without a title
	numbers  map[string]uint32 // by title

	// What is not posted yet. The machine's lock protects it.
	added    []addition
	retitled []uint32 // numbers of segments
}

// addition is a change of a live count. Noting each one costs less than reading the segments again after a large entry,
// when they have left the processor's cache.
type addition struct {
	number uint32
	n      int64
}

// addLive changes the live count of a segment. A state that is still being built has no board.
func (st *state) addLive(s *segment, n int64) {
	s.live += n
	if b := st.board; b != nil && n != 0 {
		b.added = append(b.added, addition{s.number, n})
	}
}

// retitle notes that a segment gets a title, or loses it.
func (st *state) retitle(s *segment) {
	if b := st.board; b != nil {
		b.retitled = append(b.retitled, s.number)
	}
}

// post brings the board up to date. A new state gets a new board, and readers use the old board until the new one is complete.
// The caller holds the lock exclusively.
func (m *Machine) post() {
	st := m.mu.state
	if st.board == nil {
		st.board = &board{numbers: make(map[string]uint32, len(st.segments))}
		for _, s := range st.segments {
			st.retitle(s)
		}
	}
	b := st.board
	b.Lock()
	defer b.Unlock()
	b.index, b.shape, b.marks = st.index, Shape{st.replaced, st.lineage.children}, st.readMarks()
	b.settings = st.settings
	b.full = st.outboxIsFull() || st.outbox.floods()
	if more := len(st.numbered) - len(b.titles); more > 0 {
		b.titles, b.counts = append(b.titles, make([]string, more)...), append(b.counts, make([]int64, more)...)
	}
	for _, a := range b.added {
		b.counts[a.number] += a.n
	}
	for _, number := range b.retitled { // remove all titles first: a segment may have taken the title of another
		delete(b.numbers, b.titles[number])
		b.titles[number] = ""
	}
	for _, number := range b.retitled {
		if s := st.numbered[number]; s != nil && s.stage == inUse && !s.hidden {
			b.titles[number], b.counts[number], b.numbers[s.title] = s.title, s.live, number
		}
	}
	b.added, b.retitled = b.added[:0], b.retitled[:0]
	m.board.Store(b)
}

// lockBoard returns the board, locked shared.
func (m *Machine) lockBoard() *board {
	b := m.board.Load()
	b.RLock()
	return b
}

// Settings returns the shard's settings. It does not wait while an entry is applied.
func (m *Machine) Settings() Settings {
	b := m.lockBoard()
	defer b.RUnlock()
	return b.settings
}

// boardAt returns the board for a read at now, locked shared. It waits for the machine's lock only if the read
// watermark must be moved.
func (m *Machine) boardAt(now int64) *board {
	b := m.lockBoard()
	if b.marks.at(now) == b.marks.read {
		return b
	}
	b.RUnlock()
	defer m.lockAt(now).Unlock()
	return m.lockBoard()
}
