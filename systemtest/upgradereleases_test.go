package systemtest

import (
	"testing"

	"headcount/systemtest/internal/harness"
)

// The releases, whose data, protocols and Go client every later version keeps.
const (
	firstRelease  = "700991f" // has every shard on every node, and no backups
	secondRelease = "9df4fd8"
	thirdRelease  = "caf7fc0"
	fourthRelease = "5b56fea"
	fifthRelease  = "11812ef2"
)

// forEachRelease runs a test with the program of each release.
func forEachRelease(t *testing.T, test func(t *testing.T, release, program string)) {
	releases, programs := []string{firstRelease, secondRelease, thirdRelease, fourthRelease, fifthRelease}, map[string]string{}
	for _, release := range releases {
		programs[release] = harness.ReleasedProgram(t, release)
	}
	harness.ParallelHeavy(t)
	for _, release := range releases {
		t.Run(release, func(t *testing.T) { test(t, release, programs[release]) })
	}
}
