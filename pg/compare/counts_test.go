package compare

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// replacing is a cluster with one steady segment, whose table always lacks the replacement of another draft.
type replacing struct{ rounds int }

func (*replacing) Expiries(context.Context, []Row, bool) ([]int64, error) { return nil, nil }

func (r *replacing) Census(_ context.Context, begin func() ([]uint64, error)) (Census, error) {
	_, err := begin()
	r.rounds++
	return Census{Counts: map[string]int64{"vip": 1}, Changed: []string{r.draft()}}, err
}

func (r *replacing) draft() string { return fmt.Sprint("draft", r.rounds) }

// lagging is that table.
type lagging struct {
	Table
	Snapshot
	of *replacing
}

func (l lagging) Begin(context.Context) (Snapshot, error) { return l, nil }
func (lagging) Cursors() []uint64                         { return nil }
func (lagging) Close()                                    {}

func (l lagging) Counts(context.Context, int64) (map[string]int64, error) {
	return map[string]int64{"vip": 1, l.of.draft(): 5}, nil
}

func TestNewDraftsDoNotKeepAComparisonFromEnding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := new(replacing)
		found, err := Run(t.Context(), Options{Cluster: cluster, Table: lagging{of: cluster}, CountsOnly: true, Rounds: 2, Wait: time.Hour})
		if err != nil || cluster.rounds != 2 || len(found.Segments) != 1 || !slices.Equal(found.Titles(Equal), []string{"vip"}) {
			t.Errorf("after %d rounds, %q are equal and %q not decided: %v", cluster.rounds, found.Titles(Equal), found.Titles(Undecided), err)
		}
	})
}

// held is a cluster whose table lacks a replacement of vip until some time.
type held struct {
	replacing
	until  time.Time
	counts int // how often the table was counted
}

func (h *held) Census(_ context.Context, begin func() ([]uint64, error)) (Census, error) {
	census := Census{Counts: map[string]int64{"vip": 1}}
	if time.Now().Before(h.until) {
		census.Changed = []string{"vip"}
	}
	_, err := begin()
	return census, err
}

// heldTable is that table.
type heldTable struct {
	lagging
	cluster *held
}

func (h heldTable) Begin(context.Context) (Snapshot, error) { return h, nil }

func (h heldTable) Counts(context.Context, int64) (map[string]int64, error) {
	h.cluster.counts++
	return map[string]int64{"vip": 1}, nil
}

func TestTheTableIsNotCountedWhileAReplacementIsAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		wait        time.Duration
		keepWaiting func(Result) bool
		counts      int
		verdict     Verdict
	}{
		"it ends":            {2 * time.Hour, nil, 2, Equal},
		"the time runs out":  {time.Minute, nil, 2, Undecided}, // the result has current counts
		"the caller says no": {2 * time.Hour, func(Result) bool { return false }, 1, Undecided},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := &held{until: time.Now().Add(time.Hour)}
			found, err := Run(t.Context(), Options{Cluster: cluster, Table: heldTable{cluster: cluster}, CountsOnly: true, Rounds: 2, Wait: c.wait, KeepWaiting: c.keepWaiting})
			if err != nil || cluster.counts != c.counts || !slices.Equal(found.Titles(c.verdict), []string{"vip"}) {
				t.Errorf("%s: %+v after %d counts, want verdict %d after %d: %v", name, found.Segments["vip"], cluster.counts, c.verdict, c.counts, err)
			}
		})
	}
}

func TestAComparisonYieldsAndStillEnds(t *testing.T) {
	for busyFor, want := range map[time.Duration]time.Duration{0: roundPause, 7 * time.Second: 7*time.Second + roundPause, time.Hour: 2*yieldMax + roundPause} {
		synctest.Test(t, func(t *testing.T) {
			cluster, began := new(replacing), time.Now()
			busy := func() bool { return time.Since(began) < busyFor }
			_, err := Run(t.Context(), Options{Cluster: cluster, Table: lagging{of: cluster}, CountsOnly: true, Rounds: 2, Wait: time.Hour, Busy: busy})
			if took := time.Since(began); err != nil || took != want {
				t.Errorf("busy for %v, two rounds took %v, want %v: %v", busyFor, took, want, err)
			}
		})
	}
}
