package audit

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"headcount/bench/internal/drive"
	"headcount/client"
)

func TestARecorderMovesOnFromANodeThatFails(t *testing.T) {
	alive, gone := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})), httptest.NewServer(nil)
	defer alive.Close()
	gone.Close()
	l := NewLedger()
	r, err := l.Opener([]string{gone.Listener.Addr().String(), alive.Listener.Addr().String()})(t.Context(), 0, drive.Workload{})
	if err == nil {
		t.Error("a node that is gone is ready")
	}
	defer r.Close()
	for want := range 2 {
		if r.Send([]drive.Membership{{}}, time.Now(), drive.NewTally()); l.Len() != want {
			t.Errorf("%v is owed, want %d", l.all, want)
		}
	}
}

// The later expiry wins, whichever came first.
func TestLedger(t *testing.T) {
	l := Ledger{all: map[key]owed{}}
	l.add([]drive.Membership{{User: 1, Segment: 2, Expiry: 500}, {User: 1, Segment: 3, Expiry: 100}}, drive.Acknowledged)
	l.add([]drive.Membership{{User: 1, Segment: 2, Expiry: 400}, {User: 1, Segment: 3, Expiry: 200}}, drive.Acknowledged)
	l.add([]drive.Membership{{User: 1, Segment: 2, Expiry: 600}, {User: 2, Segment: 2, Expiry: 300}}, drive.Unknown)
	l.add([]drive.Membership{{User: 1, Segment: 2, Expiry: 900}, {User: 9, Segment: 9, Expiry: 900}}, drive.NotApplied)
	if want := (map[key]owed{{1, 2}: {500, 600}, {1, 3}: {200, 200}, {2, 2}: {0, 300}}); !maps.Equal(l.all, want) {
		t.Errorf("%v, want %v", l.all, want)
	}
}

// What is right is found right, and every kind of wrong is found.
func TestAuditorFindsEveryDifference(t *testing.T) {
	a := &auditor{Options: Options{Load: drive.Workload{Prefix: "p-", Users: 10, Segments: 3}}, owed: map[key]owed{
		{1, 0}: {600, 600}, {1, 2}: {0, 900}, {2, 0}: {601, 1200},
	}}
	type held = map[string]int64
	for _, test := range []struct {
		user  uint32
		held  held
		wrong int
	}{
		{1, held{"p-s0": 600}, 0},
		{1, held{"p-s0": 600, "p-s2": 900}, 0},
		{1, held{}, 1},
		{1, held{"p-s0": 540}, 1},
		{1, held{"p-s0": 660}, 1},
		{1, held{"p-s0": 600, "p-s2": 960}, 1},
		{1, held{"p-s0": 600, "p-s1": 900}, 1},
		{2, held{"p-s0": 660}, 0},
		{2, held{"p-s0": 1200}, 0},
		{2, held{"p-s0": 600}, 1},
		{3, held{}, 0},
		{3, held{"p-s0": 600}, 1},
	} {
		got := client.User{ID: "u"}
		for title, expiry := range test.held {
			got.Segments = append(got.Segments, client.UserSegment{Title: title, Expiry: client.UnixSeconds(expiry)})
		}
		var v Verdict
		want := map[string]owed{}
		for k, o := range a.owed {
			if k.user == test.user {
				want[a.title(k.segment)] = o
			}
		}
		compareUser(&v, got, want, 60)
		if v.Wrong != test.wrong {
			t.Errorf("user %d with %v: %d wrong, want %d: %q", test.user, test.held, v.Wrong, test.wrong, v.Examples)
		}
	}
	for _, test := range []struct {
		counts []client.SegmentCount
		wrong  int
	}{
		{[]client.SegmentCount{{Title: "p-s0", UsersCount: 2}, {Title: "other", UsersCount: 5}}, 0},
		{[]client.SegmentCount{{Title: "p-s0", UsersCount: 2}, {Title: "p-s2", UsersCount: 1}}, 0},
		{[]client.SegmentCount{{Title: "p-s0", UsersCount: 1}}, 1},
		{[]client.SegmentCount{{Title: "p-s0", UsersCount: 3}, {Title: "p-s2", UsersCount: 2}}, 2},
		{[]client.SegmentCount{{Title: "p-s0", UsersCount: 2}, {Title: "p-s9", UsersCount: 1}}, 1},
	} {
		if v := a.compareCounts("counts", test.counts); v.Wrong != test.wrong {
			t.Errorf("%v: %d wrong, want %d: %q", test.counts, v.Wrong, test.wrong, v.Examples)
		}
	}
}
