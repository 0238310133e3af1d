package main

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/pglocal"
)

// A real cluster with a real PostgreSQL, whose leader is killed meanwhile.
func TestCheckFindsEverythingAcknowledged(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the program and waits for elections")
	}
	t.Parallel()
	database, err := pglocal.Start(t.Context(), pglocal.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer database.Stop()
	nodes := local.Options{Dir: t.TempDir(), Port: secondPort, Postgres: database.URL()}
	if _, err := nodes.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	cluster, err := local.Start(t.Context(), nodes)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := cluster.Stop(); err != nil {
			t.Error(err)
		}
	}()
	leader, err := cluster.AwaitSteady(t.Context(), 100*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	for _, bulk := range []string{"0", "100"} {
		restarted := make(chan error, 1)
		go func() {
			time.Sleep(time.Second)
			if err := cluster.Signal(leader, syscall.SIGKILL); err != nil {
				restarted <- err
				return
			}
			_, err := cluster.Restart(t.Context(), leader, restartDelay)
			restarted <- err
		}()
		var found checkReport
		exit, printed := bench(t, &found, "check", "--url", strings.Join(cluster.URLs(), ","), "--dsn", database.URL(), "--duration", "5s", "--connections", "8",
			"--rate", "500", "--users", "5000", "--segments", "20", "--lookups", "200", "--bulk", bulk)
		if err := <-restarted; err != nil {
			t.Fatal(err)
		}
		if exit != exitGood {
			t.Fatalf("bulk %s: exit status %d:\n%s", bulk, exit, printed)
		}
		if len(found.Verdicts) != local.Nodes+2 || found.Load.Acknowledged < 100 {
			t.Errorf("bulk %s: %s", bulk, printed)
		}
		for _, v := range found.Verdicts {
			if v.Compared == 0 {
				t.Errorf("bulk %s: nothing was compared: %+v", bulk, v)
			}
		}
		if leader, err = cluster.AwaitSteady(t.Context(), 100*time.Millisecond); err != nil { // the leader is back
			t.Fatal(err)
		}
	}
}

// A cluster that acknowledges and forgets.
func TestCheckFindsWhatIsMissing(t *testing.T) {
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			fmt.Fprint(w, `{"status":"created"}`)
		case r.URL.Path == "/cluster":
			fmt.Fprint(w, `{"cluster":{"bucketWidthSeconds":60}}`)
		case strings.HasPrefix(r.URL.Path, "/users/"):
			fmt.Fprint(w, `{"ID":"u","segments":[]}`)
		default:
			fmt.Fprint(w, `[]`)
		}
	})
	exit, printed := bench(t, nil, "check", "--url", server.URL, "--duration", "1s", "--connections", "2", "--users", "10", "--segments", "3", "--lookups", "10")
	if exit != exitFailed || !strings.Contains(printed, "and must have") || !strings.Contains(printed, "and must be until") {
		t.Errorf("exit status %d:\n%s", exit, printed)
	}
}

func TestCheckRefusesOptions(t *testing.T) {
	for _, args := range [][]string{
		{"--url", "http://127.0.0.1:1", "--duration", "2h"},
		{"--url", "http://127.0.0.1:1", "--lookups", "-1"},
		{"--url", "http://127.0.0.1:1", "--patience", "-1s"},
		{"--url", "http://127.0.0.1:1", "--users", "0"},
		{"--url", "http://127.0.0.1:1", "more"},
	} {
		var errs bytes.Buffer
		if exit := run(t.Context(), append([]string{"check"}, args...), &errs, &errs); exit != exitUsage || errs.Len() == 0 {
			t.Errorf("%q: exit status %d, %s", args, exit, errs.String())
		}
	}
}

// Each reply has its outcome, and a recorder moves on from a node that fails.
func TestOutcomes(t *testing.T) {
	var requests atomic.Int64
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		status := []int{201, 503, 504, 500, 200}[requests.Add(1)-1]
		if status >= 500 {
			w.Header().Set("Content-Type", "application/problem+json")
		}
		w.WriteHeader(status)
		fmt.Fprint(w, `{}`)
	})
	gone := serve(t, nil)
	gone.Close()
	here, there := server.Listener.Addr().String(), gone.Listener.Addr().String()
	c := newConnection(here, workload{}, time.Second)
	defer c.close()
	for i, want := range []outcome{acknowledged, notApplied, unknown, unknown, acknowledged} {
		if got, pause := c.write([]membership{{}}, time.Now(), newTally()); got != want || (pause == 0) != (want == acknowledged) {
			t.Errorf("request %d: outcome %v, want %v; pause %v", i, got, want, pause)
		}
	}
	r := &recorder{connection: newConnection(there, workload{}, time.Second), addresses: []string{there, here}, owed: &ledger{all: map[key]owed{}}}
	if r.send([]membership{{}}, time.Now(), newTally()); r.client.Addr != here || len(r.owed.all) != 0 {
		t.Errorf("the next request goes to %s, want %s; %v is owed", r.client.Addr, here, r.owed.all)
	}
}

// The later expiry wins, whichever came first.
func TestLedger(t *testing.T) {
	l := ledger{all: map[key]owed{}}
	l.add([]membership{{1, 2, 500}, {1, 3, 100}}, acknowledged)
	l.add([]membership{{1, 2, 400}, {1, 3, 200}}, acknowledged)
	l.add([]membership{{1, 2, 600}, {2, 2, 300}}, unknown)
	l.add([]membership{{1, 2, 900}, {9, 9, 900}}, notApplied)
	if want := (map[key]owed{{1, 2}: {500, 600}, {1, 3}: {200, 200}, {2, 2}: {0, 300}}); !maps.Equal(l.all, want) {
		t.Errorf("%v, want %v", l.all, want)
	}
}

// What is right is found right, and every kind of wrong is found.
func TestAuditorFindsEveryDifference(t *testing.T) {
	a := &auditor{checkCommand: &checkCommand{load: workload{prefix: "p-", users: 10, segments: 3}}, owed: map[key]owed{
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
		var v verdict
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
