package order_test

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"headcount/fsm/internal/order"
)

// restored reads a view into a new store.
func restored(t *testing.T, v *order.View) (s *order.Store) {
	t.Helper()
	defer v.Close()
	if err := v.Write(func(frame []byte) (err error) { s, err = order.Load(s, frame); return err }); err != nil {
		t.Fatal(err)
	}
	return s
}

func digest(s *order.Store) []any {
	header, sum := s.Digest()
	return []any{header, sum, s.Totals().Values}
}

// The keys are in few parts, so that those grow, shrink and leave the heap.
func TestStoreIsAMapThatForgets(t *testing.T) {
	t.Parallel()
	const window = 40
	type remembered struct {
		order.Value
		until int64
	}
	random := rand.New(rand.NewPCG(1, 0))
	keys := make([]order.Key, 30_000)
	for i := range keys {
		keys[i] = order.Key{Position: random.Uint64() & (3 << 62), Hash: random.Uint64()}
	}
	s, model := order.New(0), map[order.Key]remembered{}
	s.SetWindow(window)
	var view *order.View
	var viewed []any
	for now := range int64(600) {
		s.Follow(now)
		for range random.IntN(1000) * int(now/100%2) {
			k := keys[random.IntN(len(keys))]
			want, known := model[k]
			if got, ok := s.Get(k); ok != (known && want.until >= now) || ok && got != want.Value {
				t.Fatalf("at %d: %v, %v, want %v", now, got, ok, want)
			}
			model[k] = remembered{order.Value{Order: random.Uint64(), Removal: random.IntN(2) == 0}, now + window}
			s.Put(k, model[k].Value)
		}
		switch random.IntN(10) {
		case 0:
			s = restored(t, s.View())
		case 1, 2:
			if view != nil {
				if got := digest(restored(t, view)); !reflect.DeepEqual(got, viewed) {
					t.Fatalf("at %d, a view has %v, want %v", now, got, viewed)
				}
			}
			view, viewed = s.View(), digest(s)
		}
		if totals := s.Totals(); now%200 == 99 && (totals.Values > 0 || totals.Bytes > 1000) {
			t.Fatalf("at %d, long after the last value: %+v", now, totals)
		}
	}
}

func TestASplitKeepsEveryValue(t *testing.T) {
	t.Parallel()
	for _, depth := range []int{0, 3, 9, 10, 20} {
		random, s := rand.New(rand.NewPCG(1, 0)), order.New(0)
		s.SetWindow(1)
		keys := make([]order.Key, 1000)
		for i := range keys {
			keys[i] = order.Key{Position: random.Uint64(), Hash: random.Uint64()}
			s.Put(keys[i], order.Value{Order: uint64(i)})
		}
		var halves [2]*order.Store
		halves[0], halves[1] = s.Split(depth)
		for i, k := range keys {
			if v, ok := halves[k.Position<<depth>>63].Get(k); !ok || v.Order != uint64(i) {
				t.Fatalf("depth %d: value %d is %v, %v", depth, i, v, ok)
			}
		}
		if got := halves[0].Totals().Values + halves[1].Totals().Values; depth < 10 && got != 1000 {
			t.Errorf("depth %d: the halves have %d values", depth, got)
		}
	}
}

func TestAValueTakesAtMost32Bytes(t *testing.T) {
	t.Parallel()
	const window, perEntry, perSecond = 100, 200, 25
	random, s := rand.New(rand.NewPCG(1, 0)), order.New(0)
	s.SetWindow(window)
	for entry := range int64(4 * window * perSecond) {
		s.Follow(entry / perSecond)
		for range perEntry {
			s.Put(order.Key{Position: random.Uint64() & (63 << 58), Hash: random.Uint64()}, order.Value{})
		}
		if bytes := s.Totals().Bytes; bytes > 32*window*perSecond*perEntry {
			t.Fatalf("after %d s: %d bytes for a window of %d values", entry/perSecond, bytes, window*perSecond*perEntry)
		}
	}
}

func TestMemoryFollowsAShorterWindowAndClosedViews(t *testing.T) {
	t.Parallel()
	s := order.New(0)
	s.SetWindow(1_000_000)
	s.Put(order.Key{Hash: 2}, order.Value{})
	view := s.View()
	s.SetWindow(8)
	s.Put(order.Key{Hash: 4}, order.Value{})
	for now := range int64(100) {
		s.Follow(now)
	}
	kept := s.ViewBytes()
	if view.Close(); s.Totals().Values != 1 || kept == 0 || s.ViewBytes() != 0 {
		t.Errorf("%+v; the view kept %d bytes, and keeps %d", s.Totals(), kept, s.ViewBytes())
	}
}
