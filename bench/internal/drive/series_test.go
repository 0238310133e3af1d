package drive

import (
	"slices"
	"testing"
	"time"
)

// Each window has its own point, and none where nothing was done.
func TestPointsOfASeries(t *testing.T) {
	s := NewSeries(10 * time.Second)
	for _, at := range []time.Duration{0, 0, time.Second, 3 * time.Second, time.Minute} {
		s.began = time.Now().Add(-at)
		s.add(5*time.Millisecond, 3)
	}
	got := s.points(func(w window) float64 { return float64(w.writes) })
	if want := []Point{{0, 6}, {1, 3}, {3, 3}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	(*Series)(nil).add(0, 1) // it is not kept
}
