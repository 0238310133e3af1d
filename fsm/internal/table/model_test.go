package table

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/internal/testenv"
)

type pair struct {
	key     Key
	segment uint32
}

// plain is what a table must hold.
type plain map[pair]uint32

// world is a table beside a plain map.
type world struct {
	t     *testing.T
	r     *rand.Rand
	table *Table
	want  plain
	keys  []Key

	segments, buckets uint32 // how many different ones are written
	readers           []*reader
	swept             uint64
	reached           map[string]int // what has happened, so that a test can ask for it
}

// reader is an open view, and what it has still to return.
type reader struct {
	view *View
	want []Membership // in the order of the keys
}

// newWorld has keys that share so many of their first bits.
func newWorld(t *testing.T, seed uint64, users, shared int) *world {
	w := &world{t: t, r: rand.New(rand.NewPCG(seed, 0)), table: New(), want: plain{}, segments: 1, buckets: 1, reached: map[string]int{}}
	for range users {
		first := w.r.Uint64() >> shared
		w.keys = append(w.keys, Key{first<<headBits | w.r.Uint64N(1<<headBits), uint16(first >> (64 - headBits))})
	}
	return w
}

func (w *world) find(k Key, segment uint32) (p Place) {
	if w.table.Find(&p, k, segment); p.Membership != (Membership{k, segment, w.want[pair{k, segment}]}) {
		w.t.Fatalf("found %v, want %v in segment %d until %d", p.Membership, k, segment, w.want[pair{k, segment}])
	}
	return p
}

func (w *world) set(k Key, segment, bucket uint32) {
	if p := w.find(k, segment); !w.table.Set(&p, bucket) {
		w.t.Fatalf("no place for %v", k)
	}
	w.want[pair{k, segment}] = bucket
}

func (w *world) remove(k Key, segment uint32) {
	if p := w.find(k, segment); p.Bucket != 0 {
		w.table.Remove(&p)
		delete(w.want, pair{k, segment})
	}
}

// removing returns a filter that removes memberships from the map as well.
func (w *world) removing(percent int) func(Membership) bool {
	return func(x Membership) bool {
		if w.want[pair{x.Key, x.Segment}] != x.Bucket {
			w.t.Fatalf("%v is visited, and is not in the map", x)
		}
		if w.r.IntN(100) >= percent {
			return false
		}
		delete(w.want, pair{x.Key, x.Segment})
		return true
	}
}

// write makes random changes, of which a fraction removes something.
func (w *world) write(changes, removePercent int) {
	for range changes {
		k, segment := w.keys[w.r.IntN(len(w.keys))], w.r.Uint32N(w.segments)
		switch n := w.r.IntN(100); {
		case n >= 97:
			w.set(k, segment, Never)
		case n >= removePercent:
			w.set(k, segment, 1+w.r.Uint32N(w.buckets))
		case n%8 == 0:
			w.table.RemoveOfUser(k, w.removing(90))
		default:
			if row := w.table.AppendRow(nil, k); len(row) > 0 {
				segment = row[w.r.IntN(len(row))].Segment
			}
			w.remove(k, segment)
		}
	}
}

// ballast is a user with a very long row. With it, the directory grows although the other keys are few.
var ballast = Key{Hi: 1<<headBits - 1}

func (w *world) addBallast(segments uint32) {
	for segment := range segments {
		w.set(ballast, segment, 1+segment%2*(Never-2))
	}
}

func (p plain) sorted() []Membership {
	all := make([]Membership, 0, len(p))
	for x, bucket := range p {
		all = append(all, Membership{x.key, x.segment, bucket})
	}
	slices.SortFunc(all, byKey)
	return all
}

func (w *world) open() { w.openRange(Everything) }

func (w *world) openRange(keys Range) {
	want := slices.DeleteFunc(w.want.sorted(), func(x Membership) bool { return !keys.Has(x.Key.First()) })
	w.readers = append(w.readers, &reader{w.table.Open(keys, math.MaxInt), want})
}

// read reads some leaves of each view, now and then with a skip, and closes those that are done.
func (w *world) read(leaves int) {
	w.readers = slices.DeleteFunc(w.readers, func(r *reader) bool {
		for i := 0; i < leaves && !r.view.Done(); i++ {
			w.readLeaf(r)
		}
		if r.view.Done() {
			r.view.Close()
			return true
		}
		return false
	})
}

func (w *world) readLeaf(r *reader) {
	from := r.view.unread.First
	if begin, _ := w.table.directory.span(from); begin != from {
		w.reached["a leaf was merged under a reader"]++
	}
	var got []Membership
	if len(r.want) > 0 && w.r.IntN(50) == 0 {
		to := r.want[w.r.IntN(min(len(r.want), 100))].Key.First()
		begin, _ := w.table.directory.span(to)
		from, got = max(from, begin), r.view.SkipTo(to).AppendTo(nil)
		if r.view.SkipTo(to) != nil {
			w.t.Fatal("a leaf is read twice")
		}
	} else {
		got = r.view.Next().AppendTo(nil)
	}
	var want []Membership
	for ; len(r.want) > 0 && r.want[0].Key.First() <= r.view.unread.First-1; r.want = r.want[1:] {
		if r.want[0].Key.First() >= from {
			want = append(want, r.want[0])
		}
	}
	if slices.SortFunc(got, byKey); !slices.Equal(got, want) {
		w.t.Fatalf("a view has from %x to %x\n%v, want\n%v", from, r.view.unread.First, got, want)
	}
}

// check compares all leaves with the map, and checks their invariants.
func (w *world) check() {
	w.t.Helper()
	var got []Membership
	used, leaves := int64(0), int64(0)
	for l := range w.table.In(Everything) {
		row := l.AppendTo(nil)
		users := len(slices.CompactFunc(slices.Clone(row), func(a, b Membership) bool { return a.Key == b.Key }))
		if users != l.Users() || l != nil && (users == 0 || l.header().needed() > len(l)) {
			w.t.Fatalf("a leaf of %d bytes has %d rows and the header %+v", len(l), users, *l.header())
		}
		got, used, leaves = append(got, row...), used+int64(len(l)), leaves+1
	}
	if slices.SortFunc(got, byKey); !slices.Equal(got, w.want.sorted()) {
		w.t.Fatalf("the table has %d memberships, and they are not the map's %d", len(got), len(w.want))
	}
	if used != w.table.leaves.Used() || w.table.members != int64(len(got)) || leaves != w.table.directory.leaves() {
		w.t.Fatalf("%d memberships in %d leaves of %d bytes; the table counts %d in %d of %d",
			len(got), leaves, used, w.table.members, w.table.directory.leaves(), w.table.leaves.Used())
	}
	k := w.keys[w.r.IntN(len(w.keys))]
	if row := w.table.AppendRow(nil, k); !slices.Equal(row, slices.DeleteFunc(got, func(x Membership) bool { return x.Key != k })) {
		w.t.Fatalf("the row of %v is %v", k, row)
	}
}

// run grows and shrinks the table under its views, with words of all widths.
func (w *world) run(rounds int) {
	for round := range rounds {
		w.segments, w.buckets = 1<<w.r.IntN(18), math.MaxUint32>>w.r.IntN(32)
		w.table.ExpectAbove(w.r.Uint32N(w.buckets))
		if len(w.readers) < 2 && w.r.IntN(2) == 0 {
			a, b := w.keys[w.r.IntN(len(w.keys))].First(), w.keys[w.r.IntN(len(w.keys))].First()
			w.openRange(Range{min(a, b), max(a, b)})
		}
		w.read(1 + w.r.IntN(8))
		switch round % 16 {
		case 3:
			w.addBallast(300_000)
			w.open()
			w.read(1 + 2*w.r.IntN(4))
		case 5:
			w.table.RemoveOfUser(ballast, w.removing(100))
			for range 1_000 {
				w.table.shrink()
			}
		case 8:
			w.read(math.MaxInt)
			for range 3_000 {
				w.swept, _ = w.table.Sweep(w.swept, w.removing(50))
			}
		}
		w.write(len(w.keys), []int{10, 50, 95}[w.r.IntN(3)])
		w.check()
	}
	w.read(math.MaxInt)
}

func TestTableBehavesLikeMap(t *testing.T) {
	for seed, c := range []struct{ users, shared int }{{20, depthMin}, {2_000, depthMin - 3}, {2_000, depthMin - 6}, {10_000, 0}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, uint64(seed), c.users, c.shared)
			if testenv.Short(t) {
				w.run(10)
			} else {
				w.run(48)
			}
			if w.reached["a leaf was merged under a reader"] == 0 {
				t.Errorf("only this has happened: %v", slices.Collect(maps.Keys(w.reached)))
			}
		})
	}
}
