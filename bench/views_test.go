package main

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/internal/testenv"
)

// The run checks the counts, the lookups and the tables itself.
func TestViews(t *testing.T) {
	if missing := cmp.Or(peers.PostgresMissing(), peers.RedisMissing()); missing != "" && !testing.Short() {
		testenv.LeaveOut(t, "the workload views", errors.New("it needs "+missing))
		return
	}
	found, printed := benchProgram(t, "compare", "--workload", "views", "--scale", "0.0005", "--bulk", "100", "--connections", "4")
	wantRows(t, found, map[string]int{"warm-up": 9, "100 writes a request": 8, "single writes": 9, "lookups beside single writes": 2})
	for _, name := range slices.DeleteFunc(slices.Clone(viewsPeers), func(name string) bool { return name == otherProgram }) {
		if !strings.Contains(printed, "| "+name+" / ") {
			t.Errorf("no ratios of %s in:\n%s", name, printed)
		}
	}
}
