package histogram

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func weigh(bucket uint32) uint64 { return uint64(bucket) * uint64(bucket) }

// drawn returns buckets of which some are far more frequent than others, so that their cells have all forms.
func drawn(seed uint64, count int) (buckets []uint32) {
	zipf := rand.NewZipf(rand.New(rand.NewPCG(seed, 0)), 1.2, 1, 5_000)
	for range count {
		buckets = append(buckets, 29_000_000+uint32(zipf.Uint64())*7)
	}
	return buckets
}

func TestLoadedHistogramHasItsBuckets(t *testing.T) {
	for seed, count := range []int{0, 1, 30, 3_000, 400_000} {
		m, buckets, want := NewMemory(), drawn(uint64(seed), count), uint64(0)
		var stored, loaded Histogram
		for i := 0; i < count; i += 20 {
			buckets[i] = Never
		}
		if stored.AddAll(m, buckets); stored.Bytes() > 1<<10 {
			t.Errorf("the list of groups takes %d bytes", stored.Bytes())
		}
		for _, b := range buckets {
			want += weigh(b)
		}
		n, sum, err := loaded.Load(m, stored.Store(m, nil), 0, math.MaxUint32, weigh)
		if err != nil || n != int64(count) || sum != want {
			t.Fatalf("%d of %d memberships, weight %d of %d: %v", n, count, sum, want, err)
		}
		for _, b := range buckets { // panics at one that is not there
			loaded.Remove(m, b)
		}
		if left := loaded.Sum(m, 0, math.MaxUint32); left != 0 {
			t.Errorf("%d of %d are left", left, count)
		}
	}
}

// Any bytes are refused, or make a histogram from which all that it counts can be removed.
func FuzzLoad(f *testing.F) {
	for _, count := range []int{5, 40} {
		var h Histogram
		m := NewMemory()
		h.AddAll(m, drawn(1, count))
		data := h.Store(m, nil)
		for bit := range 8 * min(len(data), 32) {
			flipped := slices.Clone(data)
			flipped[bit/8] ^= 1 << (bit % 8)
			f.Add(flipped)
			f.Add(data[:bit/8])
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var h Histogram
		var buckets []uint32
		m := NewMemory()
		count, _, err := h.Load(m, data, 28_000_000, 30_000_000, func(b uint32) uint64 { buckets = append(buckets, b); return 1 })
		if err != nil || count > 1<<20 {
			return
		}
		for _, b := range buckets {
			n := h.Sum(m, b-1, b)
			if b == Never {
				n = int64(h.permanent)
			}
			for range n {
				h.Remove(m, b)
				count--
			}
		}
		if h.Clear(m); count != 0 || m.Used() != 0 {
			t.Errorf("%d memberships and %d bytes are left", count, m.Used())
		}
	})
}
