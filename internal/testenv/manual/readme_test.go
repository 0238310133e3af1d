package manual

import (
	"testing"

	"headcount/bench/local"
)

// Package systemtest tests `make run` itself. This test has a cluster of the same shape.
func TestTheExampleOfTheReadme(t *testing.T) {
	needPrograms(t, "bash", "curl")
	_, o := startCluster(t, local.Options{})
	steps := examplesIn(movePorts(read(t, "README.md"), o.Port))
	if len(steps) != 3 {
		t.Fatalf("README.md has %d examples, want the make targets, a write and a count", len(steps))
	}
	follower(t, openTerminal(t, o.Port))(steps[1:]...)
}
