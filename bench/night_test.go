package main

import (
	"errors"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/internal/testenv"
)

// The run checks the events and the table itself.
func TestNight(t *testing.T) {
	if missing := peers.PostgresMissing(); missing != "" && !testing.Short() {
		testenv.LeaveOut(t, "the workload night", errors.New("it needs "+missing))
		return
	}
	found, printed := benchProgram(t, "compare", "--workload", "night", "--held", "50000", "--only", thisProgram, "--steps", "new,watch,watched")
	facts := factsOf(found)
	for _, step := range []string{"new", "watch", "watched"} {
		for _, figure := range []string{", s", ", WAL, MB"} {
			if facts[thisProgram+", "+step+figure] <= 0 {
				t.Errorf("%s has no figure%s:\n%s", step, figure, printed)
			}
		}
	}
	if facts[thisProgram+", watched, later writes to the list"] == 0 {
		t.Errorf("no write to the list was checked:\n%s", printed)
	}
	if missing, stated := facts[thisProgram+", watched, missing events"]; missing != 0 || !stated {
		t.Errorf("events are missing, or were not checked:\n%s", printed)
	}
}
