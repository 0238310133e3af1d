package fsm

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/fsm/internal/table"
	"headcount/internal/audience"
	"headcount/internal/pace"
)

// scanUndoMax bounds the undo records of a scan: 96 MiB, or a byte for each membership, since more is
// written during a longer scan. In a shard that is being divided, a scan has up to five views in place of two, and so more.
func scanUndoMax(members int64) int { return int(max(4<<20, members/24)) }

// scanWorkMax is the most that one step counts as work. More is waiting for a processor.
const scanWorkMax = 5 * time.Millisecond

// scanHintsMax bounds the hints that a scan follows. With more, it reads the whole table.
func (st *state) scanHintsMax() int { return 2 * st.hints.ListMax }

// scanRanges are read at the same time. A node runs one scan for every two processors.
var scanRanges = [...]table.Range{{Last: 1<<63 - 1}, {First: 1 << 63, Last: math.MaxUint64}}

// scan counts the users of some terms among the memberships as they are at one index. Its parts do the reading.
type scan struct {
	machine *Machine
	parts   []*scanPart
	team    pace.Team
	lost    atomic.Bool // a part has lost its view
	index   uint64
	content uint64       // see [audience.Pass.Content]
	worked  atomic.Int64 // nanoseconds, by all parts
	terms   []audience.Term
	after   uint32         // only memberships that end after this bucket count
	numbers int            // above the number of every segment
	watched map[int]uint32 // the numbers of the segments that exist, by title
	hinted  bool           // all users of the terms are in the leaves of hints
	hints   []uint32

	sizes  []int64  // by title
	users  []int64  // by term
	titles []string // for a ranking: by number; "" for what is not counted
	counts []int64  // for a ranking: the users of the first term, by number
}

// beginScan opens the views. The terms may depend on the sizes that the segments have in them.
func (m *Machine) beginScan(now, at int64, titles []string, rank bool, terms func(sizes []int64) []audience.Term) *scan {
	s := &scan{machine: m, team: pace.Team{Size: len(scanRanges)}, sizes: make([]int64, len(titles)), watched: make(map[int]uint32, len(titles))}
	m.mu.Lock()
	defer m.mu.Unlock()
	st := m.mu.state
	m.readAt(now)
	s.index, s.after, s.numbers = st.index, max(st.readWatermark, st.endedBucket(at)), len(st.numbered)
	for _, keys := range scanRanges {
		for _, v := range m.openViews(keys, scanUndoMax(st.members)/len(scanRanges)) {
			s.parts = append(s.parts, &scanPart{scan: s, view: v})
		}
	}

	segments := make([]*segment, len(titles))
	s.content = mixAll(st.memberSum)
	for i, title := range titles {
		if seg := st.segments[title]; seg != nil {
			segments[i], s.watched[i] = seg, seg.number
			s.sizes[i] = seg.live - seg.histogram.Sum(st.histograms, st.readWatermark, s.after)
			s.content = mixAll(s.content, uint64(i), seg.seed, uint64(s.sizes[i]))
		}
	}
	s.terms = terms(s.sizes)
	if c, indexed := st.indexesFor(s.terms, segments); indexed {
		s.hinted, s.hints = true, make([]uint32, 0, c.hints)
		for _, seg := range c.segments {
			s.hints = seg.index.list.AppendTo(st.hints, s.hints)
		}
	}
	if rank {
		s.titles = make([]string, len(st.numbered))
		for number, seg := range st.numbered {
			if seg != nil && seg.stage == inUse && !seg.hidden {
				s.titles[number] = seg.title
			}
		}
	}
	return s
}

// indexesFor returns the segments whose indexes have all users of some terms, if following those is worthwhile.
func (st *state) indexesFor(terms []audience.Term, segments []*segment) (c cover, ok bool) {
	c = coverOf(audience.Term{Op: audience.Or, Args: terms}, false, segments)
	return c, c.hints <= int64(st.scanHintsMax())
}

// isQuick reports whether a scan that began now would follow indexes. See [Machine.beginScan] for the terms.
func (m *Machine) isQuick(titles []string, terms func(sizes []int64) []audience.Term) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	segments, sizes := make([]*segment, len(titles)), make([]int64, len(titles))
	for i, title := range titles {
		if segments[i] = m.mu.state.segments[title]; segments[i] != nil {
			sizes[i] = segments[i].live
		}
	}
	_, indexed := m.mu.state.indexesFor(terms(sizes), segments)
	return indexed
}

// run runs the parts, and adds up what they have counted.
func (s *scan) run(ctx context.Context) error {
	errs := make([]error, len(s.parts))
	var running sync.WaitGroup
	for i, p := range s.parts {
		running.Go(func() { errs[i] = p.run(ctx) })
	}
	running.Wait()
	s.users, s.counts = make([]int64, len(s.terms)), make([]int64, len(s.titles))
	for _, p := range s.parts {
		addTo(s.users, p.users)
		addTo(s.counts, p.counts)
	}
	return cmp.Or(errs...)
}

func (s *scan) noteWork(since time.Time) { s.worked.Add(int64(min(time.Since(since), scanWorkMax))) }

func addTo(sums, more []int64) {
	for i, n := range more {
		sums[i] += n
	}
}

// hintsIn returns the hints of a range, sorted.
func (s *scan) hintsIn(keys table.Range) []uint32 {
	hints := slices.DeleteFunc(slices.Clone(s.hints), func(hint uint32) bool { return !keys.Has(firstOf(hint)) })
	slices.Sort(hints)
	return hints
}
