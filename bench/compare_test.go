package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/internal/testenv"
)

// Every peer whose program is on this machine, really started, filled and measured.
func TestCompare(t *testing.T) {
	testenv.Long(t, "needs Redis and etcd")
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // as compare does for what is below
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	table := filepath.Join(dir, "compare.md")
	var found compareReport
	exit, printed := bench(t, &found, "compare", "--held", "2000", "--bulk", "100", "--connections", "4", "--duration", "200ms", "--data", dir, "--markdown", table)
	if exit != exitGood {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	for _, p := range peers.All() {
		single, bulk, missing := found.Single.Find(p.Name), found.Bulk.Find(p.Name), p.Missing()
		if (single == nil) != (missing != "") || found.LeftOut[p.Name] != missing {
			t.Errorf("%s: missing %q, figures %v, left out %q", p.Name, missing, single, found.LeftOut)
		}
		if single == nil {
			testenv.LeaveOut(t, p.Name, errors.New("it needs "+missing))
			continue
		}
		if len(single.Runs) != 1 || !single.Runs[0].Good() || !bulk.Runs[0].Good() || bulk.Runs[0].Acknowledged < 100 {
			t.Errorf("%s: %+v, %+v", p.Name, single, bulk)
		}
		if at := slices.IndexFunc(found.Held, func(h held) bool { return h.Name == p.Name }); (at < 0) != (p.Copies == 0) || at >= 0 && found.Held[at].MemoryBytes <= 0 {
			t.Errorf("%s: what it takes to hold memberships: %+v", p.Name, found.Held)
		}
		if !strings.Contains(printed, "| "+p.Name+" ") {
			t.Errorf("the table lacks %s:\n%s", p.Name, printed)
		}
	}
	if written, err := os.ReadFile(table); err != nil || !strings.Contains(printed, string(written)) {
		t.Errorf("the Markdown file is not what was printed (%v)", err)
	}
	if left, err := filepath.Glob(filepath.Join(dir, "bench-*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %q (%v)", left, err)
	}
}

func TestCompareRefusesOptions(t *testing.T) {
	for _, args := range [][]string{
		{"--only", "mysql"},
		{"--only", "redis,"},
		{"--bulk", "1"},
		{"--held", "-1"},
		{"--runs", "0"},
		{"--connections", "0"},
		{"--connections", "100000"},
		{"--duration", "1ms"},
		{"more"},
		{"--workload", "noon"},
		{"--repeats", "10"},
		{"--expiries", "10"},
		{"--workload", "day", "--expiries", "10"},
		{"--workload", "day", "--only", "watching", "--expiries", "-1"},
		{"--workload", "day", "--only", "etcd"},
		{"--workload", "day", "--only", "against"},
		{"--workload", "day", "--scale", "0"},
		{"--workload", "day", "--repeats", "0"},
		{"--workload", "day", "--repeats-set", "write.timeout=1s"},
	} {
		var errs bytes.Buffer
		if exit := run(t.Context(), append([]string{"compare"}, args...), &errs, &errs); exit != exitUsage || errs.Len() == 0 {
			t.Errorf("%q: exit status %d, %s", args, exit, errs.String())
		}
	}
}
