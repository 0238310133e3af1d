package main

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/internal/testenv"
	"headcount/internal/testenv/population"
)

// firstRenewals returns the fraction of the writers' writes that renewed a membership for the first time. Only these are sure
// to update a row: in a small population, a fast machine renews a membership again within the same second or flush.
func firstRenewals(people *population.Population, results report.Results, writers []string) float64 {
	day, writes := people.Day(), uint64(0)
	for _, name := range writers {
		for _, run := range results.Find(name).Runs {
			writes += run.Acknowledged
		}
	}
	for range writes {
		day.Next()
	}
	return float64(day.Renewed) / float64(writes)
}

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
	facts := factsOf(found)
	for table, writers := range map[string][]string{thisProgram: {thisProgram}, otherProgram: {otherProgram}, "peers": {postgresAlone, postgresAndRedis}} {
		least := firstRenewals(population.Wide(0.0005), found.Table("100 writes a request").Results, writers)
		of := "100 writes a request, " + table + ", "
		inserted, updated := facts[of+"rows inserted per write"], facts[of+"rows updated per write"]
		if inserted < 0.099 || inserted > 0.101 || updated < least-0.001 || updated > 0.901 || facts[of+"WAL bytes per write"] < 50 {
			t.Errorf("%s: want 0.1 rows inserted and %.2f to 0.9 updated per write:\n%s", table, least, printed)
		}
	}
	if hot := facts["100 writes a request, peers, HOT fraction of updates"]; hot < 0.9 {
		t.Errorf("%.2f of the peers' updates are HOT: their table was not renewed once", hot)
	}
	if !strings.Contains(printed, "| headcount / against ") || !strings.Contains(printed, "| redis+postgresql / headcount ") {
		t.Errorf("no ratios in:\n%s", printed)
	}
}

// The run checks the events itself.
func TestDayWithWatchedSegments(t *testing.T) {
	if missing := peers.PostgresMissing(); missing != "" && !testing.Short() {
		testenv.LeaveOut(t, "the workload day", errors.New("it needs "+missing))
		return
	}
	found, printed := benchProgram(t, "compare", "--workload", "day", "--scale", "0.0005", "--bulk", "100", "--connections", "4",
		"--only", "headcount,watching", "--bulk-only", "--expiries", "2500", "--set", "cluster.bucket_width=1s")
	wantRows(t, found, map[string]int{"100 writes a request": 2, "single writes": 0})
	if members := factsOf(found)["watched memberships"]; members < 5000 || members > 5500 {
		t.Errorf("%.0f of 50,000 memberships are watched, want a tenth", members)
	}
	for _, row := range []string{"watching / headcount", "seeding the timers", "expiries, all read", "clearing the timers"} {
		if !strings.Contains(printed, "| "+row) {
			t.Errorf("no row %q in:\n%s", row, printed)
		}
	}
}
