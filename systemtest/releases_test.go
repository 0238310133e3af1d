package systemtest

import (
	"slices"
	"testing"

	"headcount/systemtest/internal/harness"
)

// A release is named by its number.
type release string

// releases have a fixture each in testdata/releases, oldest first.
var releases = []release{"0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0"}

var releaseCommits = map[release]string{
	"0.1.0": "700991f",
	"0.2.0": "9df4fd8",
	"0.3.0": "caf7fc0",
	"0.4.0": "5b56fea",
	"0.5.0": "11812ef2",
	"0.6.0": "d8f2c1fc",
	"0.7.0": "e18f8d9f",
}

// lastRelease is the only one whose nodes run beside today's.
var lastRelease = releases[len(releases)-1]

// since reports whether a release is another one, or came after it.
func (r release) since(other release) bool {
	return slices.Index(releases, r) >= slices.Index(releases, other)
}

// program builds the release's command. A test asks for it before it becomes parallel.
func (r release) program(t *testing.T) string {
	t.Helper()
	return harness.ReleasedProgram(t, releaseCommits[r])
}
