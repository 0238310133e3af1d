package population

import (
	"slices"
	"testing"
)

// A plain map beside two streams of views has what their day has counted, and each membership about ten times.
func TestViewsRepeatEachMembershipTenTimes(t *testing.T) {
	const writes = 100_000 // of each stream
	people := Skewed(2000, 50)
	day := people.Day()
	day.gap = 3000
	streams := []*Views{day.Views(), day.Views()}
	type pair struct{ user, segment int }
	times := map[pair]int{}
	lastSecond := map[pair]int64{}
	for i := range writes + 1 {
		for _, views := range streams {
			m, second := views.Next()
			p := pair{m.User, m.Segment}
			if last, seen := lastSecond[p]; seen && second != last+viewSeconds {
				t.Fatalf("write %d: %v comes at second %d, and came at %d", i, p, second, last)
			}
			times[p]++
			lastSecond[p] = second
		}
	}
	added, renewed := make([]int64, len(people.Titles)), 0
	for p := range times {
		if p.user >= people.Users {
			added[p.segment]++
		} else if renewed++; !slices.ContainsFunc(people.AppendOf(nil, p.user), func(m Membership) bool { return m.Segment == p.segment }) {
			t.Fatalf("%v is not of the population", p)
		}
	}
	if !slices.Equal(added, day.Added) || renewed != day.Renewed {
		t.Errorf("the day has counted %v and %d, want %v and %d", day.Added, day.Renewed, added, renewed)
	}
	// The first round has no repeats.
	each := float64(writes-streams[0].Round()) / float64(len(times)/2-streams[0].Round())
	if newFraction := 1 - float64(renewed)/float64(len(times)); each < 9.5 || each > 10.5 || newFraction < 0.09 || newFraction > 0.11 {
		t.Errorf("a membership is written %.1f times, and %.2f of them are new", each, newFraction)
	}
}
