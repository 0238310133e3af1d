//go:build linux

package harness

import (
	"testing"
	"time"
)

const (
	// PollEvery is seldom enough for several clusters to share two processors.
	PollEvery = 250 * time.Millisecond
	// TimeOfDay is the layout with which a moment is found in the nodes' logs.
	TimeOfDay = "15:04:05.000"
)

// Scaled lengthens a deadline for the race detector's slower processes.
func Scaled(d time.Duration) time.Duration {
	if RaceBuild {
		return 4 * d
	}
	return d
}

// Deadline is [Scaled] for a wait that must end. The quick tests judge no time: there, only a hang reaches it.
func Deadline(d time.Duration) time.Duration {
	if testing.Short() {
		return max(d, 2*time.Minute)
	}
	return Scaled(d)
}

// Poll asks until check returns nil or the limit has passed, and returns its last error.
func Poll(limit, every time.Duration, check func() error) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(every) {
		if err := check(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// Eventually asks until check returns nil, and fails the test with the last
// error when that took longer than the limit.
func Eventually(t testing.TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	await(t, limit, 50*time.Millisecond, what, check)
}

// WaitConverging is [Eventually] for the end of splits, moves and healing. It allows for several moves in a row.
func WaitConverging(t testing.TB, what string, check func() error) {
	t.Helper()
	await(t, 90*time.Second, PollEvery, what, check)
}

func await(t testing.TB, limit, every time.Duration, what string, check func() error) {
	t.Helper()
	if err := Poll(Deadline(limit), every, check); err != nil {
		t.Fatalf("%s: not within %v: %v", what, Deadline(limit), err)
	}
}
