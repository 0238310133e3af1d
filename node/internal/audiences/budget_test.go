package audiences

import (
	"testing"
	"time"
)

func TestPassesKeepToTheirBudgetWhateverAsksForThem(t *testing.T) {
	start := time.Unix(1, 0)
	for worked, interval := range map[time.Duration]time.Duration{
		time.Millisecond: time.Second, 100 * time.Millisecond: 5 * time.Second, 3 * time.Second: 40 * time.Second, 9 * time.Second: 90 * time.Second,
	} {
		b := budget{}.after(start, worked)
		if got := b.usual.Sub(start); got != interval || b.tick.After(start) {
			t.Errorf("after %v of work: the next in %v, want %v; a tick waits %v", worked, got, interval, b.tick.Sub(start))
		}
		for passes := time.Duration(1); passes < 100; passes++ {
			if b = b.after(b.tick, worked); b.tick.Sub(start) < 10*passes*worked {
				t.Fatalf("%d more passes of %v within %v", passes, worked, b.tick.Sub(start))
			}
		}
	}
}
