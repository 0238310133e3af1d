package fsm

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
	"runtime"
	"slices"
	"sync"

	"headcount/fsm/internal/table"
)

// A restore first fills the table, and counts its memberships when all frames have come.

var errMember = errors.New("member out of bounds or drained")

// beginMembers reads the rest of the first header of versions 8 and 9.
func (x *restorer) beginMembers(d *decoder) error {
	watermark, size := d.uvarint(), d.seconds()
	if watermark >= neverBucket {
		return errors.New("watermark out of bounds")
	}
	if x.first == snapshotPrepared {
		size = table.LeavesFor(size)
	}
	x.opened = uint32(watermark)
	x.state.setWatermark(x.opened)
	x.state.table.Reserve(size)
	x.older.reserved = true
	return d.end()
}

func (x *restorer) addChanges(d *decoder) error {
	for len(d.data) > 0 {
		b, le := d.bytes(changeBytes, changeBytes), binary.LittleEndian
		if d.err != nil {
			return d.err
		}
		k, ok := table.MakeKey(le.Uint64(b), le.Uint16(b[8:]))
		to := table.Membership{Key: k, Segment: le.Uint32(b[10:]), Bucket: le.Uint32(b[14:])}
		if !ok || to.Bucket != 0 && !table.Admits(x.opened, to.Segment, uint64(to.Bucket)) {
			return errMember
		}
		if err := x.change(to); err != nil {
			return err
		}
	}
	return nil
}

// change replaces an earlier membership, or removes it if the bucket is 0.
func (x *restorer) change(to table.Membership) error {
	var p table.Place
	switch x.state.table.Find(&p, to.Key, to.Segment); {
	case to.Bucket == 0 && p.Bucket == 0:
		return errors.New("a member is removed that is not there")
	case to.Bucket == 0:
		x.state.table.Remove(&p)
	case !x.state.table.Set(&p, to.Bucket):
		return table.ErrCrowded
	}
	return nil
}

// weightOf stands for a membership in the comparison of the histograms with the table.
func weightOf(segment, bucket uint32) uint64 { return mix(uint64(segment)<<32 | uint64(bucket)) }

// loadHistogram gives a segment the histogram that has come before it, if there is one. Files have no indexes, whose
// stale hints would tell of erased users. The sweep makes them.
func (x *restorer) loadHistogram(s *segment) error {
	if len(x.stored) == 0 {
		return nil
	}
	st, highest := x.state, uint32(min(uint64(x.state.watermark)+reach, math.MaxUint32))
	n, weight, err := s.histogram.Load(st.histograms, x.stored, st.watermark, highest, func(b uint32) uint64 { return weightOf(s.number, b) })
	s.stored, s.live, st.members = n, n, st.members+n
	x.stored, x.weight = x.stored[:0], x.weight+weight
	if s.index.missing = true; n <= hintsMin {
		st.sweep.wanted, st.sweep.clean = true, true
	}
	return err
}

// tally is what the memberships of a range of the table add up to.
type tally struct {
	sums        bucketSums
	sum, weight uint64
	others      bool // the range also has memberships that do not count
}

// countMembers computes the digest of the memberships in the table, on all processors. It compares them with the
// histograms, or makes those if the snapshot has none. Memberships that were drained, or whose segments ended, while a
// child's first snapshot was written are removed.
func (x *restorer) countMembers() error {
	st := x.state
	st.table.SetUneven(false)
	seeds := make([]uint64, len(st.numbered))
	for _, seg := range x.byNumber {
		if seeds[seg.number] = seg.seed; !seg.named {
			st.freeNumber(seg.segment)
		}
	}
	var counting sync.WaitGroup
	tallies := make([]tally, 1<<tallyBits(st.table))
	for i := range uint64(len(tallies)) {
		size := math.MaxUint64/uint64(len(tallies)) + 1
		counting.Go(func() { tallies[i] = st.tally(table.Range{First: i * size, Last: (i+1)*size - 1}, seeds) })
	}
	if !x.counted {
		c := census{state: st}
		st.visitStored(table.Everything, c.add)
		c.settleSome(math.MaxInt)
	}
	counting.Wait()
	others := false
	for _, t := range tallies {
		for bucket, sum := range t.sums.all() {
			st.sums.add(bucket, sum)
		}
		st.memberSum, x.weight, others = st.memberSum+t.sum, x.weight-t.weight, others || t.others
	}
	if x.seen[1] = uint64(st.members); x.counted && (x.weight != 0 || len(x.stored) > 0) {
		return errors.New("the histograms do not count the members")
	}
	return x.removeOthers(others)
}

// tallyBits returns by how many of their first bits the keys are shared out among goroutines. Each has its own sums.
func tallyBits(t *table.Table) int {
	const leavesMin, bitsMax = 1 << 16, 3
	return min(bits.Len(uint(runtime.GOMAXPROCS(0)-1)), bits.Len(uint(t.Leaves()/leavesMin)), bitsMax)
}

func (st *state) tally(keys table.Range, seeds []uint64) (t tally) {
	t.others = st.visitStored(keys, func(members []table.Membership) {
		t.sum += t.sums.addDigests(seeds, members)
		for i := range members {
			t.weight += weightOf(members[i].Segment, members[i].Bucket)
		}
	})
	return t
}

func (x *restorer) removeOthers(more bool) (err error) {
	st := x.state
	for from := uint64(0); more; more = from != 0 {
		from, _ = st.table.Sweep(from, func(m table.Membership) bool {
			if m.Bucket > st.watermark && !st.mayHold(m.Bucket) {
				err = errMember
			}
			return !st.isStored(&m)
		})
	}
	return err
}

// isStored reports whether a membership of a table that is being restored counts.
func (st *state) isStored(x *table.Membership) bool {
	return st.mayHold(x.Bucket) && int(x.Segment) < len(st.numbered) && st.numbered[x.Segment] != nil
}

// visitStored visits the memberships of a range for which isStored holds, some at a time, and reports whether the table has
// others.
func (st *state) visitStored(keys table.Range, visit func([]table.Membership)) (others bool) {
	var members []table.Membership
	for leaf := range st.table.In(keys) {
		members = leaf.AppendTo(members[:0])
		for i := range members {
			if !st.isStored(&members[i]) {
				members, others = slices.DeleteFunc(members, func(m table.Membership) bool { return !st.isStored(&m) }), true
				break
			}
		}
		visit(members)
	}
	return others
}
