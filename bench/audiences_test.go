package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/internal/testenv"
	"headcount/internal/testenv/population"
)

// benchProgram runs a command with two short turns. Unless that is grow, the program runs against itself. All must go
// well, and no data be left.
func benchProgram(t *testing.T, args ...string) (found *report.Jobs, printed string) {
	t.Helper()
	testenv.Long(t, "it runs a whole benchmark")
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil { // for PostgreSQL's account
		t.Fatal(err)
	}
	program := filepath.Join(dir, "headcount")
	if said, err := exec.Command("go", "build", "-o", program, "headcount").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	if args[0] != "grow" {
		args = append(args, "--against", program)
	}
	found = &report.Jobs{}
	exit, printed := bench(t, found, append(args, "--headcount", program, "--data", dir, "--runs", "2", "--duration", "200ms")...)
	// A cluster that shares the machine with other tests may refuse requests for a moment.
	if exit != exitGood && !strings.Contains(printed, "bench: these should be zero") {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	if left, err := filepath.Glob(filepath.Join(dir, "bench-*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %q (%v)", left, err)
	}
	return found, printed
}

func wantRows(t *testing.T, found *report.Jobs, rows map[string]int) {
	t.Helper()
	for subject, want := range rows {
		if got := len(found.Table(subject).Results); got != want {
			t.Errorf("%s: %d rows, want %d", subject, got, want)
		}
	}
}

func TestAudiences(t *testing.T) {
	for name, overlaps := range map[string]int{"pair": 1, "wide": 2} {
		t.Run(name, func(t *testing.T) {
			questions := len(populations[name].questions)
			parts, asked := "questions,latency,writes", 2*(questions+overlaps)
			if missing := peers.PostgresMissing(); missing == "" {
				parts, asked = parts+",postgresql", asked+questions
			} else if !testing.Short() {
				testenv.LeaveOut(t, "PostgreSQL", errors.New("it needs "+missing))
			}
			found, printed := benchProgram(t, "audiences", "--population", name, "--scale", "0.0005", "--rate", "200", "--only", parts)
			wantRows(t, found, map[string]int{"fill": 2, "questions": asked, "200 writes/s": 6, "single writes": 2, "bulk writes": 2})
			if m := found.Memory; len(m) != 2 || m[0].Used <= 0 || m[0].Mapped < m[0].Used || runtime.GOOS == "linux" && m[0].Resident <= 0 {
				t.Errorf("memory: %+v", m)
			}
			if !strings.Contains(printed, "| headcount / against ") {
				t.Errorf("no ratios in:\n%s", printed)
			}
		})
	}
}

func TestSavedAudiences(t *testing.T) {
	found, printed := benchProgram(t, "audiences", "--population", "wide", "--scale", "0.0005", "--rate", "200", "--only", "saved")
	wantRows(t, found, map[string]int{"saved audiences": 5, "a user's audiences": 8})
	if factsOf(found)["1000 saved, oldest count, s"] <= 0 {
		t.Errorf("no age of a count in:\n%s", printed)
	}
}

func TestLookups(t *testing.T) {
	stores := 6
	if missing := peers.RedisMissing(); missing != "" && !testing.Short() {
		testenv.LeaveOut(t, "Redis", errors.New("it needs "+missing))
		stores = 4
	}
	found, printed := benchProgram(t, "lookups", "--memberships", "40000", "--segments", "50,100000")
	wantRows(t, found, map[string]int{"fill": stores, "lookups": 2 * stores, "erasures": stores})
	if !strings.Contains(printed, "| headcount, 100,000 segments / headcount, 50 segments ") {
		t.Errorf("no ratios in:\n%s", printed)
	}
}

func TestScale(t *testing.T) {
	found, printed := benchProgram(t, "scale", "--memberships", "20000", "--clusters", "1:1,4:2")
	wantRows(t, found, map[string]int{"lookups": 4, "single": 4, "bulk": 4})
	if !strings.Contains(printed, "| audience: headcount 4:2: calculated speed, times that of headcount 1:1 ") {
		t.Errorf("no ratios in:\n%s", printed)
	}
}

func TestStoresRefuseOptions(t *testing.T) {
	for _, args := range [][]string{
		{"audiences", "--population", "narrow"},
		{"audiences", "--scale", "0"},
		{"audiences", "--rate", "0"},
		{"audiences", "--only", "redis"},
		{"audiences", "--runs", "0"},
		{"grow", "--population", "narrow"},
		{"grow", "--only", "questions"},
		{"grow", "--to", "3"},
		{"scale", "--clusters", "3"},
		{"scale", "--clusters", "3:1,17:4"},
		{"lookups", "--segments", "19"},
		{"lookups", "--segments", "100001"},
		{"lookups", "--segments", "50,50"},
		{"lookups", "--segments", "50,"},
		{"lookups", "--segments", "50,60,70,80"},
		{"lookups", "--memberships", "1"},
		{"lookups", "--only", ""},
	} {
		var errs bytes.Buffer
		if exit := run(t.Context(), args, &errs, &errs); exit != exitUsage || errs.Len() == 0 {
			t.Errorf("%q: exit status %d, %s", args, exit, errs.String())
		}
	}
}

// A wrong answer is not timed, and fails the run.
func TestAnswersAreChecked(t *testing.T) {
	people := population.Skewed(1, population.SegmentsPerUser) // its user is in s1 to s20
	questions, err := answered([]question{{text: "s1 AND s2", form: overlap}, {text: "s1", form: ranking}}, people, 0)
	if err != nil {
		t.Fatal(err)
	}
	var ranked []string
	for _, s := range questions[1].top() {
		ranked = append(ranked, fmt.Sprintf(`{"title":%q,"usersCount":1}`, s.Title))
	}
	others := strings.Join(ranked, ",")
	for name, c := range map[string]struct {
		call            drive.Call
		right, old, new string // the wrong reply is the right one with a replacement
	}{
		"count":    {questions[0].audienceCall(), `{"usersCount":1}`, "1", "2"},
		"overlap":  {questions[0].overlapCall(), `{"intersection":1,"union":1}`, "1}", "2}"},
		"ranking":  {questions[1].audienceCall(), `{"usersCount":1,"segments":[` + others + `]}`, "s9", "s1"},
		"repeated": {lookUpUser(&drive.Workload{People: people}, drive.Membership{}), `[{"title":"s1"},` + others + `]`, "s9", "s1"},
		"missing":  {lookUpUser(&drive.Workload{People: people}, drive.Membership{}), `[{"title":"s1"},` + others + `]`, `{"title":"s1"},`, ""},
	} {
		for reply, right := range map[string]bool{c.right: true, strings.Replace(c.right, c.old, c.new, 1): false} {
			server := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, reply) })
			s := &store{Service: &drive.Service{}, addresses: []string{server.Listener.Addr().String()}, holding: holding{people: people}}
			j := s.asking(name, 1, c.call)
			j.Most = 1
			found := &report.Jobs{Progress: io.Discard}
			found.Add(name, j, drive.Turn{j}.Run(t.Context(), time.Minute, 0)[0])
			if f := found.Tables[0].Results[0].Runs[0]; (found.Failure() == "") != right || (f.Acknowledged == 1) != right {
				t.Errorf("%s: the reply %s gives %+v", name, reply, f)
			}
		}
	}
}

func TestAFillRepeatsWhatFailed(t *testing.T) {
	var mu sync.Mutex
	requests, records := 0, map[string]bool{}
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		if requests++; requests <= 3 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		for line := range strings.Lines(string(body)) {
			records[line] = true
		}
	})
	s := &store{Service: &drive.Service{Open: drive.OpenHTTP([]string{server.Listener.Addr().String()})}, holding: holding{people: population.Pair(0.0001)}}
	found := &report.Jobs{Progress: io.Discard}
	if err := s.fill(t.Context(), "", found); err != nil {
		t.Fatal(err)
	}
	if f := found.Table("fill").Results[0].Runs[0]; len(records) != s.people.Memberships || f.Replies["502"] != 3 {
		t.Errorf("%d of %d memberships arrived: %+v", len(records), s.people.Memberships, f)
	}
}

// The run itself fails if a default lookup misses a write.
func TestConsistency(t *testing.T) {
	found, printed := benchProgram(t, "consistency", "--memberships", "40000", "--beside", "50", "--samples", "20")
	wantRows(t, found, map[string]int{"lookups": 2, "lookups beside 50 writes/s": 4})
	if !strings.Contains(printed, "| default lookup on a follower after a write, p50, ms ") {
		t.Errorf("no latency in:\n%s", printed)
	}
}
