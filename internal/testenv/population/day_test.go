package population

import (
	"slices"
	"testing"
)

func TestDay(t *testing.T) {
	p := Skewed(5000, 50)
	d := p.Day()
	added, renewed, last := make([]int64, len(p.Titles)), 0, map[Membership]int{}
	var writes, strangers, active int
	// write returns how often each membership came among so many writes.
	write := func(n int) map[Membership]int {
		times := map[Membership]int{}
		for range n {
			m := d.Next()
			before, seen := last[m]
			switch {
			case seen && times[m] > 0 && writes-before < d.gap:
				t.Fatalf("%v comes again after %d writes", m, writes-before)
			case m.User < p.Users && !slices.Contains(p.AppendOf(nil, m.User), m):
				t.Fatalf("%v is not of the population", m)
			case !seen && m.User < p.Users:
				renewed++
			case !seen:
				added[m.Segment]++
				strangers++
			}
			if m.User < p.Users/5 {
				active++
			}
			last[m] = writes
			times[m]++
			writes++
		}
		if d.Renewed != renewed || !slices.Equal(d.Added, added) {
			t.Errorf("%d renewed and %v added, want %d and %v", d.Renewed, d.Added, renewed, added)
		}
		return times
	}
	if write(100_000); strangers != 10_000 || active < 30_000 {
		t.Errorf("of 100,000 writes, %d are of new users, and %d of the most active fifth", strangers, active)
	}
	d.Repeat(10)
	times, whole := write(490_003), 0
	for m, n := range times {
		if n > 10 {
			t.Fatalf("%v comes %d times", m, n)
		}
		whole += n / 10
	}
	// Those of the beginning and the end come less often.
	if whole < 49_000-d.gap || len(times) > 49_000+d.gap {
		t.Errorf("of %d memberships, %d come ten times", len(times), whole)
	}
}
