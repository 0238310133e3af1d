package fsm

import (
	"cmp"
	"context"
	"math"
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
	named   *audience.Matcher
	samples []sample
	after   uint32           // only memberships that end after this bucket count
	numbers int              // above the number of every segment
	watched map[int][]uint32 // by operand: the numbers of the segments of which it is the narrowest
	hinted  bool             // all users of the terms are in the leaves of hints
	hints   []uint32
	filters [][]uint32 // each has the hints of all users of the terms too

	sizes  []int64  // by operand
	users  []int64  // by term
	titles []string // for a ranking: by number; "" for what is not counted
	counts []int64  // for a ranking: the users of the first term, by number
}

// beginScan opens the views. The terms may depend on the sizes that the segments have in them.
func (m *Machine) beginScan(now, at int64, named *audience.Matcher, rank bool, terms func(sizes []int64) []audience.Term) *scan {
	s := &scan{machine: m, team: pace.Team{Size: len(scanRanges)}, named: named, samples: samplesOf(m.config.HashKey, named.Operands)}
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

	segments := st.segmentsOf(named)
	s.watch(st, segments)
	s.terms = terms(s.sizes)
	indexes := st.indexesOf(named.Operands, segments)
	if c, indexed := indexes.coverAll(s.terms); indexed {
		s.hinted, s.hints = true, indexes.copyHints(c)
		for _, other := range indexes.filtersFor(s.terms, c) {
			s.filters = append(s.filters, indexes.copyHints(other))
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

// watch notes the numbers, the sizes and the content of the segments, which are by operand.
func (s *scan) watch(st *state, segments [][]*segment) {
	s.sizes, s.watched, s.content = make([]int64, len(segments)), make(map[int][]uint32, len(segments)), mixAll(st.memberSum)
	for operand, own := range segments {
		for _, seg := range own {
			size := st.membersAfter(seg, s.after)
			s.sizes[operand] += size
			s.content += mixAll(uint64(operand), seg.seed, uint64(size)) // a sum, because replicas number segments differently
			if s.named.Narrowest(seg.title) == operand {
				s.watched[operand] = append(s.watched[operand], seg.number)
			}
		}
	}
}

// isQuick reports whether a scan that began now would follow indexes. See [Machine.beginScan] for the terms.
func (m *Machine) isQuick(named *audience.Matcher, terms func(sizes []int64) []audience.Term) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	segments, sizes := m.mu.state.segmentsOf(named), make([]int64, len(named.Operands))
	for operand, own := range segments {
		for _, s := range own {
			sizes[operand] += s.live
		}
	}
	_, indexed := m.mu.state.indexesOf(named.Operands, segments).coverAll(terms(sizes))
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
