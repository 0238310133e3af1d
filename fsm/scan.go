package fsm

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"headcount/fsm/internal/hints"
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

// scanInlineHints are followed in less time than it takes to wake another processor.
const scanInlineHints = 256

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
	filters [][]uint32 // each has the hints of all users of the terms too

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
		s.hinted, s.hints = true, c.copyHints(st.hints)
		for _, other := range st.filtersFor(s.terms, segments, c) {
			s.filters = append(s.filters, other.copyHints(st.hints))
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

// filterHintsMax is how many hints of another segment cost as much as the leaf of one.
const filterHintsMax = 32

// filtersFor returns further covers of an intersection, if they can spare more leaves than their hints cost.
func (st *state) filtersFor(terms []audience.Term, segments []*segment, chosen cover) (filters []cover) {
	if len(terms) != 1 || terms[0].Op != audience.And {
		return nil
	}
	room := min(filterHintsMax*chosen.hints, int64(st.scanHintsMax())-chosen.hints)
	for _, arg := range terms[0].Args {
		if c := coverOf(arg, false, segments); c.hints <= room && !slices.Equal(c.segments, chosen.segments) {
			filters, room = append(filters, c), room-c.hints
		}
	}
	return filters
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
	s.prepareHints()
	errs := make([]error, len(s.parts))
	var running sync.WaitGroup
	for i, p := range s.parts {
		if s.hinted && len(s.hints) <= scanInlineHints {
			errs[i] = p.run(ctx)
		} else {
			running.Go(func() { errs[i] = p.run(ctx) })
		}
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

// prepareHints drops the hints that a filter lacks, and sorts the others.
func (s *scan) prepareHints() {
	defer s.noteWork(time.Now())
	for _, filter := range s.filters {
		s.hints = hints.Intersect(s.hints, filter)
	}
	s.hints, s.filters = hints.Sorted(s.hints), nil
}

// hintsIn returns the hints of a range.
func (s *scan) hintsIn(keys table.Range) []uint32 {
	begin := sort.Search(len(s.hints), func(i int) bool { return firstOf(s.hints[i]) >= keys.First })
	end := sort.Search(len(s.hints), func(i int) bool { return firstOf(s.hints[i]) > keys.Last })
	return s.hints[begin:end]
}
