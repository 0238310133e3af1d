package drive

import (
	"math"
	"slices"
	"testing"
	"time"
)

func TestSegmentsFollowZipfsLaw(t *testing.T) {
	const n, draws = 300, 1_000_000
	d, now := newDraw(Workload{Segments: n, Users: 1, Seed: 1}, 2, zipf(n)), time.Now()
	var counts [n]int
	for range draws {
		counts[d.membership(now).Segment]++
	}
	var sum float64
	for rank := range n {
		sum += 1 / float64(rank+1)
	}
	for rank, count := range counts {
		want := draws / (float64(rank+1) * sum)
		// Six standard deviations: one seed in a million would fail, and this one is fixed.
		if math.Abs(float64(count)-want) > 6*math.Sqrt(want) {
			t.Errorf("rank %d was drawn %d times, want about %.0f", rank, count, want)
		}
	}
}

func TestOneSegmentAndUserAreAlwaysDrawn(t *testing.T) {
	d := newDraw(Workload{Segments: 1, Users: 1, Seed: 1}, 1, zipf(1))
	for range 1000 {
		if m := d.membership(time.Now()); m.Segment != 0 || m.User != 0 {
			t.Fatalf("%+v of one", m)
		}
	}
}

func TestTheSameSeedDrawsTheSameMemberships(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	drawn := func(seed uint64, stream int) (all []Membership) {
		d := newDraw(Workload{Segments: 300, Users: 1_000_000, Seed: seed}, stream, zipf(300))
		for range 200 {
			m := d.membership(now)
			if ahead := m.Expiry - now.Unix(); ahead < lifetimeMin || ahead >= lifetimeMax {
				t.Errorf("%+v expires %d s ahead", m, ahead)
			}
			all = append(all, m)
		}
		return all
	}
	first := drawn(7, 0)
	if !slices.Equal(first, drawn(7, 0)) {
		t.Error("the same seed and stream drew something else")
	}
	if slices.Equal(first, drawn(8, 0)) || slices.Equal(first, drawn(7, 1)) {
		t.Error("another seed or stream drew the same")
	}
}

func BenchmarkMembership(b *testing.B) {
	d, now := newDraw(Workload{Segments: 300, Users: 1_000_000, Seed: 1}, 0, zipf(300)), time.Now()
	for b.Loop() {
		d.membership(now)
	}
}
