package fsm

import (
	"context"
	"slices"
	"time"

	"headcount/fsm/internal/table"
	"headcount/internal/audience"
)

const (
	// scanUndoMax bounds the undo records of a scan's view: 64 MiB.
	scanUndoMax = 4 << 20
	// scanStepMembers is about how many memberships are read while the machine's lock is held, shared.
	scanStepMembers = 16 << 10
	// scanHintsMax bounds the hints that a scan follows. With more, it reads the whole table.
	scanHintsMax = 2 * hintsMax
	// scanAhead is how many hints lie between the steps of prefetching.
	scanAhead = 8
)

// scan counts the users of some terms in a view of the table, a few leaves at a time. For the users of these leaves,
// it makes a bit set of each segment that the terms name, and evaluates the terms on the sets.
type scan struct {
	machine *Machine
	table   *table.Table
	view    *table.View
	index   uint64
	terms   []audience.Term
	hinted  bool     // all users of the terms are in the leaves of hints
	hints   []uint32 // that are still to be followed

	sieve   *table.Sieve // has a set for each title
	watched []int        // the titles whose segments exist
	sets    userSets

	sizes  []int64  // by title
	users  []int64  // by term
	titles []string // for a ranking: by number; "" for what is not counted
	counts []int64  // for a ranking: the users of the first term, by number
}

// beginScan opens the view. The terms may depend on the sizes that the segments have in it.
func (m *Machine) beginScan(now, at int64, titles []string, rank bool, terms func(sizes []int64) []audience.Term) *scan {
	s := &scan{machine: m, sieve: table.NewSieve(len(titles)), sets: newUserSets(len(titles)), sizes: make([]int64, len(titles))}
	m.mu.Lock()
	defer m.mu.Unlock()
	st := m.mu.state
	st.moveReadWatermark(st.readWatermarkAt(now))
	s.table, s.view, s.index = st.table, st.table.Open(scanUndoMax), st.index
	after := max(st.readWatermark, st.endedBucket(at))
	s.sieve.Expect(len(st.numbered), after)

	segments := make([]*segment, len(titles))
	for i, title := range titles {
		if seg := st.segments[title]; seg != nil {
			segments[i], s.watched = seg, append(s.watched, i)
			s.sieve.Watch(i, seg.number)
			s.sizes[i] = seg.live - seg.histogram.Sum(st.histograms, st.readWatermark, after)
		}
	}
	s.terms = terms(s.sizes)
	s.users = make([]int64, len(s.terms))
	if c := coverOf(audience.Term{Op: audience.Or, Args: s.terms}, false, segments); c.hints <= scanHintsMax {
		s.hinted, s.hints = true, make([]uint32, 0, c.hints)
		for _, seg := range c.segments {
			s.hints = seg.index.list.AppendTo(st.hints, s.hints)
		}
	}
	if rank {
		s.titles = make([]string, len(st.numbered))
		for number, seg := range st.numbered {
			if seg != nil && seg.stage == inUse {
				s.titles[number] = seg.title
			}
		}
	}
	return s
}

// run reads the view to its end, and closes it.
func (s *scan) run(ctx context.Context) error {
	defer func() {
		s.machine.mu.Lock()
		defer s.machine.mu.Unlock()
		s.view.Close()
	}()
	slices.Sort(s.hints)
	s.counts = make([]int64, len(s.titles))
	pace := pacer{machine: s.machine, changes: s.machine.Changes(), rested: time.Now()}
	for ctx.Err() == nil {
		if more, err := s.step(); !more {
			return err
		}
		pace.yield(ctx)
	}
	return ctx.Err()
}

func (s *scan) step() (more bool, err error) {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	if s.view.Lost() {
		return false, ErrOverlapBusy
	}
	for members := 0; s.more() && members < scanStepMembers && s.sieve.Users() <= table.SieveUsers; members++ {
		if l := s.next(); l != nil {
			s.sieve.Take(l)
			members += l.Len()
		}
	}
	for _, title := range s.watched {
		s.sieve.Drain(title, &s.sets.bySegment[title])
	}
	for i, term := range s.terms {
		found := s.sets.evaluate(term, s.sieve.Users())
		s.users[i] += found.count(s.sieve.Users())
		if i == 0 && len(s.counts) > 0 {
			s.sieve.Count((*table.Set)(found), s.counts)
		}
	}
	s.sieve.Reset()
	return s.more(), nil
}

func (s *scan) more() bool { return !s.view.Done() && (!s.hinted || len(s.hints) > 0) }

// next returns the next leaf that may have users of the terms, or nil.
func (s *scan) next() table.Leaf {
	if !s.hinted {
		return s.view.Next()
	}
	if len(s.hints) > 2*scanAhead {
		s.table.PrefetchDirectory(firstOf(s.hints[2*scanAhead]))
		s.table.PrefetchLeaf(firstOf(s.hints[scanAhead]))
	}
	first := firstOf(s.hints[0])
	s.hints = s.hints[1:]
	return s.view.SkipTo(first)
}
