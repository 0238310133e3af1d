package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"headcount/bench/internal/drive"
	"headcount/internal/testenv"
)

// Real nodes, really killed and stopped, and not one write lost.
func TestNothingIsLostWhenALeaderEnds(t *testing.T) {
	testenv.Long(t, "builds the program and waits for elections")
	t.Parallel()
	var found failoverReport
	exit, printed := bench(t, &found, "failover", "--kind", "kill,stop", "--times", "1", "--rate", "200", "--connections", "8", "--data", t.TempDir())
	if exit != exitGood || len(found.Kinds) != 2 {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	for _, f := range found.Kinds {
		// Some seconds at 200 a second; every one is settled.
		if f.Acknowledged != f.Sent || f.Counted != f.Sent || f.Sent < 1000 || len(f.GapsMilliseconds) != 1 || f.GapsMilliseconds[0] <= 0 {
			t.Errorf("%+v:\n%s", f, printed)
		}
	}
	for kind, trouble := range found.Kinds[1].Trouble {
		if trouble.Failure {
			t.Errorf("a node that was stopped in order cut requests: %s:\n%s", kind, printed)
		}
	}
	if left, err := filepath.Glob("bench-cluster-*"); err != nil || len(left) > 0 {
		t.Errorf("left behind: %q (%v)", left, err)
	}
}

// A writer repeats what was refused, cut or left open, and a loss shows.
func TestWritersRepeatAndALossShows(t *testing.T) {
	var requests, held atomic.Int64
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "GET" {
			fmt.Fprintf(w, `{"title":"s","usersCount":%d}`, held.Load())
			return
		}
		problem := func(status int) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			io.WriteString(w, `{"detail":"not now"}`)
		}
		switch requests.Add(1) % 5 {
		case 1:
			problem(503)
		case 2:
			problem(504)
		case 3:
			panic(http.ErrAbortHandler)
		default:
			held.Add(1)
			w.WriteHeader(201)
		}
	})
	w, err := drive.StartWriters(t.Context(), []string{server.Listener.Addr().String(), server.Listener.Addr().String()}, 4, 100)
	if err != nil {
		t.Fatal(err)
	}
	for held.Load() < 10 {
		time.Sleep(10 * time.Millisecond)
	}
	w.Stop()
	var f failoverFigures
	f.Figures, f.Sent, _ = w.Figures(nil)
	if f.Acknowledged != f.Sent || f.Acknowledged != uint64(held.Load()) || f.Sent == 0 {
		t.Errorf("%d sent, %d acknowledged, %d held", f.Sent, f.Acknowledged, held.Load())
	}
	for _, kind := range []string{"503 not applied", "504 outcome unknown", "connection closed instead of a reply"} {
		if f.Trouble[kind] == nil {
			t.Errorf("no %q in %v", kind, f.Trouble)
		}
	}
	held.Add(-1)
	if f.Counted, err = w.Counted(t.Context()); err != nil || f.lost() != 1 || f.good() {
		t.Errorf("one is missing, and %d are lost (%v)", f.lost(), err)
	}
	if f.Counted = f.Sent + 1; f.good() {
		t.Error("the cluster has more than was sent, and that is good")
	}
}

func TestFailoverOptionsOutOfBoundsAreRefused(t *testing.T) {
	for _, args := range [][]string{
		{"--kind", "flood"},
		{"--kind", ""},
		{"--times", "0"},
		{"--rate", "0"},
		{"--connections", "0"},
		{"more"},
	} {
		var errs bytes.Buffer
		exit := run(t.Context(), append([]string{"failover"}, args...), io.Discard, &errs)
		if exit != exitUsage || errs.Len() == 0 {
			t.Errorf("%q: exit status %d, said %q", args, exit, errs.String())
		}
	}
}

func TestQuantiles(t *testing.T) {
	numbers := []float64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20}
	for part, want := range map[float64]float64{0.5: 10, 0.95: 19, 1: 20} {
		if got := quantile(numbers, part); got != want {
			t.Errorf("quantile %v is %v, want %v", part, got, want)
		}
	}
	if quantile(nil, 0.5) != 0 {
		t.Error("a quantile of nothing")
	}
}

func TestFiguresOfASlowDisk(t *testing.T) {
	fault := time.Now()
	at := func(second int) time.Time { return fault.Add(time.Duration(second) * time.Second) }
	attempts := []drive.Attempt{
		{Due: at(-9), Took: time.Second}, // warms up
		{Due: at(-5), Took: 4 * time.Millisecond},
		{Due: at(-1), Took: 1500 * time.Millisecond}, // runs into the fault
		{Due: at(3), Took: time.Millisecond, Failed: true},
		{Due: at(5), Took: time.Second},
		{Due: at(14), Took: 100 * time.Millisecond},
		{Due: at(16), Took: 6 * time.Millisecond},
	}
	want := slowDiskFigures{Sent: 5, Failed: 1, FailedSeconds: 3, StalledSeconds: 5, HealthyP99: 4, LaterP99: 6}
	if got := sumUpSlowDisk(attempts, fault); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	attempts = append(attempts, drive.Attempt{Due: at(20), Took: time.Millisecond, Failed: true})
	if got := sumUpSlowDisk(attempts, fault); got.LaterP99 != 2000 {
		t.Errorf("a quick refusal passes for a quick write: %+v", got)
	}
}
