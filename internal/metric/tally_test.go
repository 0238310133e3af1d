package metric

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// The model is the sorted list of what was observed between two tallies.
func TestATallyAgreesWithWhatWasObserved(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var d Durations
		observe := func() (observed []time.Duration) {
			for range 1 + rng.IntN(300) {
				observed = append(observed, time.Duration(1e5*math.Pow(10, 5*rng.Float64()))) // 0.1 ms to 10 s
				d.Observe(observed[len(observed)-1])
			}
			return slices.Sorted(slices.Values(observed))
		}
		observe()
		before := d.Tally()
		model := observe()
		got := d.Tally().Minus(before)
		if got.Count() != uint64(len(model)) || got.Plus(before) != d.Tally() {
			t.Fatalf("seed %d: %v for %d observations", seed, got, len(model))
		}
		for _, q := range []float64{0.5, 0.99, 1} {
			exact := min(model[int(math.Ceil(q*float64(len(model))))-1], slices.Max(durationBounds))
			want, _ := slices.BinarySearch(durationBounds, exact)
			if bucket, _ := slices.BinarySearch(durationBounds, got.Quantile(q)); bucket != want {
				t.Errorf("seed %d: quantile %g is %v, want it in the bucket of %v", seed, q, got.Quantile(q), exact)
			}
		}
		for _, bound := range durationBounds {
			within, _ := slices.BinarySearch(model, bound+1)
			if want := float64(len(model)-within) / float64(len(model)); got.FractionAbove(bound) != want {
				t.Errorf("seed %d: the fraction above %v is %g, want %g", seed, bound, got.FractionAbove(bound), want)
			}
		}
	}
}

func TestAQuantileIsInterpolated(t *testing.T) {
	var d Durations
	if empty := d.Tally(); empty.Quantile(0.5) != 0 || empty.FractionAbove(time.Second) != 0 {
		t.Error("an empty tally has a median or a fraction")
	}
	d.Observe(60 * time.Millisecond)
	if got := d.Tally().Quantile(0.5); got != 75*time.Millisecond {
		t.Errorf("the median of the bucket from 50 to 100 ms is %v", got)
	}
}
