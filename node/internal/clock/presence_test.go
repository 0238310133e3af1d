package clock

import (
	"log/slog"
	"testing"
	"time"
)

func TestPresenceVouchesOnlyForTimesWithoutAnAbsence(t *testing.T) {
	p := newPresence()
	at := func(seconds int) time.Time { return p.began.Add(time.Duration(seconds) * time.Second) }
	run := func(from, to, every int, hears bool) {
		for s := from; s <= to; s += every {
			p.Beat(at(s), hears)
		}
	}
	want := func(what string, from, now int, vouches bool) {
		t.Helper()
		if p.Vouches(at(from), at(now)) != vouches {
			t.Errorf("%s: from %d s to %d s, want %v", what, from, now, vouches)
		}
	}
	run(10, 30, 1, false)
	want("while it waits for its cluster", 0, 30, true)
	run(34, 50, 4, true)
	want("on a busy machine", 0, 54, true)
	want("after a pause, before the next beat", 60, 60, false)
	run(60, 62, 1, true)
	want("a connection that has waited to be accepted", 60, 62, false)
	want("a later one", 61, 62, true)
	run(63, 90, 1, false)
	want("a client that is heard while the node is cut off", 89, 90, true)
	run(91, 200, 1, true)
	want("a connection that was silent during the cut", 70, 200, false)
	want("one that was not", 89, 200, true)
}

func TestALeapOfAnotherNodesTimeIsAnAbsence(t *testing.T) {
	c := New("n1", time.Second, time.Minute, slog.New(slog.DiscardHandler))
	for _, ahead := range []time.Duration{0, time.Second, time.Minute} {
		now := time.Now()
		c.Heard("n2", Report{Time: now.Add(ahead).UnixNano()}, c.Read(), c.Read())
		if got := c.Presence.Vouches(now, time.Now()); got != (ahead < time.Minute) {
			t.Errorf("%v ahead: %v", ahead, got)
		}
	}
}
