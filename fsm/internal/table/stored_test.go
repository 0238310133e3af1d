package table

import (
	"slices"
	"testing"

	"headcount/internal/testenv"
)

func (w *world) stored() (data []byte) {
	for l := range w.table.In(Everything) {
		data = l.Store(data)
	}
	return data
}

// The directory that takes the leaves is as large as theirs, or smaller or larger.
func TestLoadedTableBehavesLikeMap(t *testing.T) {
	testenv.Slow(t)
	for seed, shared := range []int{0, 0, 0, 6, depthMin} {
		w := newWorld(t, uint64(seed), 2_000, shared)
		w.segments, w.buckets = 1<<w.r.IntN(18), (bucketsAway-1)>>w.r.IntN(27)
		for segment := range uint32(500_000) { // so that the directory grows
			w.set(ballast, segment, 1+segment)
		}
		w.write(10_000, 20)
		data, leaves := w.stored(), w.table.Leaves()
		w.table = New()
		w.table.Reserve(leaves * int64(seed%3*4+1) / 5)
		if err := w.table.Load(data, 0); err != nil {
			t.Fatal(err)
		}
		w.check()
		w.write(5_000, 50)
		w.check()
	}
}

func TestLeafIsStoredAsSpecified(t *testing.T) {
	table := New()
	table.ExpectAbove(0x01020300)
	table.AddAll([]Membership{{Key{0x1122, 0x105}, 1, 0x01020305}, {Key{0x3344, 0x105}, 0, 0x01020300}})
	l, _ := table.Read(Key{0, 0x105}.First())
	want := []byte{
		2, 0, 0, 0, 2, 0, 5, 1, 0, 3, 2, 1, 1, 4, 5,
		0b000_1_0101, 0b001_0_0000,
		0x44, 0x33, 0, 0, 0, 0, 0, 0, 0x22, 0x11, 0, 0, 0, 0, 0, 0,
	}
	if got := l.Store(nil); !slices.Equal(got, want) {
		t.Errorf("% x, want\n% x", got, want)
	}
}

// Each of these leaves holds its one word, and no leaf could hold it with the others of a table.
func TestLoadRefusesWhatCannotBeEncodedAnew(t *testing.T) {
	const around = 1 << 30
	for _, x := range []Membership{{Key{}, 1 << 31, around}, {Key{}, 0, around + 1<<31}, {Key{}, 0, 1}} {
		from := New()
		from.ExpectAbove(x.Bucket)
		from.AddAll([]Membership{x})
		if l, _ := from.Read(0); New().Load(l.Store(nil), around) == nil {
			t.Errorf("%v is loaded", x)
		}
	}
}

// Any bytes are refused, or make a table that behaves like a map of what it lists.
func FuzzLoad(f *testing.F) {
	for seed := range uint64(6) {
		w := newWorld(nil, seed, 5, []int{0, depthMin}[seed%2])
		w.segments, w.buckets = 1<<(3*seed), 1<<(5*seed)
		w.write(12, 0)
		data := w.stored()
		f.Add(data)
		f.Add(slices.Repeat(data, 2))
		for bit := range 8 * min(len(data), 40) * int(seed%2) {
			flipped := slices.Clone(data)
			flipped[bit/8] ^= 1 << (bit % 8)
			f.Add(flipped)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		w := newWorld(t, 1, 1, 0)
		if w.table.Load(data, 0) != nil {
			return
		}
		for l := range w.table.In(Everything) {
			for _, x := range l.AppendTo(nil) {
				if x.Bucket == 0 {
					return // a restore removes it
				}
				w.want[pair{x.Key, x.Segment}], w.keys = x.Bucket, append(w.keys, x.Key)
			}
		}
		for x := range w.want {
			w.find(x.key, x.segment)
		}
		w.check()
		w.segments, w.buckets = 4, 100
		w.write(20, 50)
		w.check()
	})
}

// The highest value of the bucket's field is a bucket like any other, unless the leaf says that it has permanent
// memberships. No leaf of format 9 does.
func TestTheHighestOffsetIsNeverOnlyInAMarkedLeaf(t *testing.T) {
	for width, want := range map[byte]uint32{1: 100 + 15, 0x81: Never} {
		table := New()
		if err := table.Load([]byte{1, 0, 0, 0, 1, 0, 0, 0, 100, 0, 0, 0, width, 4, 5, 0b1111, 0, 0, 0, 0, 0, 0, 0, 0}, 100); err != nil {
			t.Fatal(err)
		}
		table.AddAll([]Membership{{Key{}, 1, Never}})
		if got := table.AppendRow(nil, Key{}); !slices.Equal(got, []Membership{{Key{}, 0, want}, {Key{}, 1, Never}}) {
			t.Errorf("width %#x: %v", width, got)
		}
	}
}
