package systemtest

import (
	"slices"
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
	sixthRelease  = "d8f2c1fc"
)

var allReleases = []string{firstRelease, secondRelease, thirdRelease, fourthRelease, fifthRelease, sixthRelease}

var lastRelease = allReleases[len(allReleases)-1]

// isSince reports whether a release is another one, or came after it.
func isSince(release, other string) bool {
	return slices.Index(allReleases, release) >= slices.Index(allReleases, other)
}

// forEachRelease runs a test with the program of each release.
func forEachRelease(t *testing.T, releases []string, test func(t *testing.T, release, program string)) {
	programs := map[string]string{}
	for _, release := range releases {
		programs[release] = harness.ReleasedProgram(t, release)
	}
	t.Parallel()
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			harness.ParallelHeavy(t)
			test(t, release, programs[release])
		})
	}
}
