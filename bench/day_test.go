package main

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/internal/testenv"
)

// The run checks the counts and the tables itself.
func TestDay(t *testing.T) {
	if missing := cmp.Or(peers.PostgresMissing(), peers.RedisMissing()); missing != "" && !testing.Short() {
		testenv.LeaveOut(t, "the workload day", errors.New("it needs "+missing))
		return
	}
	found, printed := benchProgram(t, "compare", "--workload", "day", "--scale", "0.0005", "--bulk", "100", "--connections", "4",
		"--repeats", "10", "--repeats-set", "write.expiry_step=1d")
	const repeats = "each 10 times write.expiry_step=1d"
	wantRows(t, found, map[string]int{"fill": 3, "100 writes a request": 4, "single writes": 4, "renewals alone": 2, "new users alone": 2, repeats: 2})
	facts := map[string]float64{}
	for _, f := range found.Facts {
		facts[f.Name] = f.Value
	}
	for _, table := range []string{thisProgram, otherProgram, "peers"} {
		of := "100 writes a request, " + table + ", "
		inserted, updated := facts[of+"rows inserted per write"], facts[of+"rows updated per write"]
		if inserted < 0.099 || inserted > 0.101 || updated < 0.8 || updated > 0.901 || facts[of+"WAL bytes per write"] < 50 {
			t.Errorf("%s: not one new row and nine renewals in ten writes:\n%s", table, printed)
		}
	}
	if hot := facts["100 writes a request, peers, HOT share of updates"]; hot < 0.9 {
		t.Errorf("%.2f of the peers' updates are HOT: their table was not renewed once", hot)
	}
	if !strings.Contains(printed, "| headcount / against ") || !strings.Contains(printed, "| redis+postgresql / headcount ") {
		t.Errorf("no ratios in:\n%s", printed)
	}
}
