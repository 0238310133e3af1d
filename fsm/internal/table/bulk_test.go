package table

import (
	"math"
	"slices"
	"testing"
)

// some returns memberships of the world's users, in no order.
func (w *world) some(count int) (members []Membership) {
	for len(members) < count {
		x := Membership{w.keys[w.r.IntN(len(w.keys))], w.r.Uint32N(30), 1 + w.r.Uint32N(20_000)}
		if w.want[pair{x.Key, x.Segment}] == 0 {
			members, w.want[pair{x.Key, x.Segment}] = append(members, x), x.Bucket
		}
	}
	return members
}

func TestAddAllBehavesLikeMap(t *testing.T) {
	var sorter Sorter
	for seed, shared := range []int{0, 6, depthMin} {
		w := newWorld(t, uint64(seed), 2_000, shared)
		w.table.Reserve(LeavesFor(int64(w.r.IntN(4 << 20))))
		for _, count := range []int{0, 1, 10_000, 100} { // into empty leaves, and into others
			members := w.some(count)
			sorted := sorter.Sort(members)
			if slices.SortFunc(members, byKey); !slices.Equal(sorted, members) {
				t.Fatalf("%d memberships are not sorted", count)
			}
			if !w.table.AddAll(sorted) {
				t.Fatalf("%d memberships are refused", count)
			}
			w.check()
		}
	}
}

func TestAddAllRefusesAMembershipTwice(t *testing.T) {
	x := []Membership{{Key{7, 1}, 2, 3}}
	if table := New(); New().AddAll(slices.Repeat(x, 2)) || !table.AddAll(x) || table.AddAll(x) {
		t.Error("a membership must be taken once")
	}
}

func TestUnevenTableKeepsItsLeaves(t *testing.T) {
	w := newWorld(t, 1, 100, 0)
	w.table.Reserve(10_000)
	w.write(1_000, 50)
	if leaves := w.table.directory.leaves(); leaves != 10_000 {
		t.Errorf("%d leaves", leaves)
	}
	w.table.SetUneven(false)
	if w.write(1_000, 50); w.table.directory.leaves() == 10_000 {
		t.Error("no leaves are merged")
	}
}

func TestDiscardFreesWhatNoViewNeeds(t *testing.T) {
	w := newWorld(t, 1, 200_000, 0)
	w.table.Reserve(LeavesFor(2 << 20))
	w.table.AddAll(new(Sorter).Sort(w.some(200_000)))
	w.table.SetUneven(true)
	used, held := w.table.Used(), w.table.Bytes()
	discardAll := func() (freed int64) {
		for more := true; more; {
			var bytes int64
			bytes, more = w.table.Discard(math.MaxUint64)
			freed += bytes
		}
		return freed
	}
	w.openRange(Range{1 << 63, math.MaxUint64})
	if freed := discardAll(); freed != used-w.table.Used() || freed < used*4/10 || freed > used*6/10 {
		t.Errorf("%d of %d bytes are freed, and %d are left", freed, used, w.table.Used())
	}
	w.read(math.MaxInt)
	if discardAll(); w.table.Used() > used/20 || w.table.Bytes() > held-used*9/10 {
		t.Errorf("of %d bytes used and %d held, %d and %d are left", used, held, w.table.Used(), w.table.Bytes())
	}
}
