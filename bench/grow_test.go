package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/internal/testenv"
)

// The population is just large enough for a split, and nothing but joins asks for one.
func TestGrow(t *testing.T) {
	found, _ := benchProgram(t, "grow", "--scale", "0.02", "--rate", "200", "--only", "writes,joins")
	wantRows(t, found, map[string]int{"fill": 1, "single writes, 64 connections": 2, "single writes meanwhile": 2})
	wantFacts(t, found, map[string]float64{"shards after the fill": 1, "shards after the joins": 2, "nodes whose counts are all exact": 6})
}

func TestGrowMeasuresUpkeep(t *testing.T) {
	args := []string{"grow", "--population", "wide", "--scale", "0.0005", "--rate", "200", "--beside", "200", "--only", "beside,saved,tick,restart,backup", "--set", "cluster.bucket_width=1s"}
	last := "nodes whose counts are all exact"
	if missing := peers.PostgresMissing(); missing == "" {
		args, last = append(args, "--postgres", "auto"), "verify ends equal, s"
	} else if !testing.Short() {
		testenv.LeaveOut(t, "PostgreSQL", errors.New("it needs "+missing))
	}
	found, printed := benchProgram(t, args...)
	wantFacts(t, found, map[string]float64{"memberships that expire for the tick": 3571, "nodes whose counts are all exact": 3})
	for _, name := range []string{"full, beside 200 writes/s", "100 saved audiences have counts, s", "ticking, slowest single write, ms", "restart of 3 of 3 nodes, s", "headcount restore, s", last} {
		if !strings.Contains(printed, "| "+name) {
			t.Errorf("no %q in:\n%s", name, printed)
		}
	}
}

func TestGrowMeasuresSnapshots(t *testing.T) {
	parts, want := "snapshots,heal", map[string]float64{"nodes whose counts are all exact": 3}
	if missing := peers.RedisMissing(); missing == "" {
		parts, want["Redis, memberships after the restart"] = parts+",redis", 50_000
	} else if !testing.Short() {
		testenv.LeaveOut(t, "Redis", errors.New("it needs "+missing))
	}
	logs := filepath.Join(t.TempDir(), "logs")
	found, printed := benchProgram(t, "grow", "--population", "wide", "--scale", "0.0005", "--only", parts, "--logs", logs,
		"--set", "raft.snapshot_bytes=2MiB")
	wantRows(t, found, map[string]int{"single renewals, 64 connections": 2})
	wantFacts(t, found, want)
	// A small snapshot fits into the socket of a paused node, which may so get an earlier one before the last.
	if factsOf(found)["snapshots that the paused replica installed"] < 1 {
		t.Errorf("the paused replica has installed no snapshot:\n%s", printed)
	}
	for _, name := range []string{
		"filling, p99 of a local count / p99 of /readyz", "snapshot, processor s", "cat of the snapshot, s",
		"restart just after a snapshot, until full strength, s", "restart just before a snapshot is due, until full strength, s",
		"a replica without files heals, until full strength, s", "n3, peak resident up to the end of heal, MiB",
	} {
		if !strings.Contains(printed, "| "+name) {
			t.Errorf("no %q in:\n%s", name, printed)
		}
	}
	if said, err := os.ReadFile(filepath.Join(logs, "n1.log")); !strings.Contains(string(said), "snapshot taken") {
		t.Errorf("the log of n1 (%v):\n%s", err, said)
	}
}

func factsOf(found *report.Jobs) map[string]float64 {
	got := map[string]float64{}
	for _, f := range found.Facts {
		got[f.Name] = f.Value
	}
	return got
}

func wantFacts(t *testing.T, found *report.Jobs, want map[string]float64) {
	t.Helper()
	got := factsOf(found)
	for name, value := range want {
		if stated, ok := got[name]; !ok || stated != value {
			t.Errorf("%s: %v, want %v in %v", name, stated, value, got)
		}
	}
}

func TestTheFinalCountsAreChecked(t *testing.T) {
	const a, b = `{"title":"a","usersCount":2}`, `{"title":"b","usersCount":1}`
	for reply, right := range map[string]bool{a + "," + b: true, a: false, a + "," + strings.Replace(b, "1", "2", 1): false} {
		server := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "[%s]", reply) })
		if err := checkCounts(t.Context(), server.URL, map[string]uint64{"a": 2, "b": 1}); (err == nil) != right {
			t.Errorf("%s: %v", reply, err)
		}
	}
}
