package main

import (
	"errors"
	"testing"

	"headcount/bench/internal/peers"
	"headcount/internal/testenv"
)

func TestMembers(t *testing.T) {
	testenv.Long(t, "it runs a whole benchmark")
	if missing := peers.PostgresMissing(); missing != "" {
		testenv.Unavailable(t, errors.New("it needs "+missing))
	}
	found, printed := benchProgram(t, "audiences", "--scale", "0.001", "--only", "members")
	facts := factsOf(found)
	if facts["s5m, stream, s: headcount / against"] <= 0 {
		t.Errorf("the programs are not compared:\n%s", printed)
	}
	if facts["s5m, stream, members: headcount"] != 5000 || facts["s5m, slowest of 5 pages, ms: headcount"] <= 0 {
		t.Errorf("not 5,000 members in five pages:\n%s", printed)
	}
}
