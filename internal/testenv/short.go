package testenv

import (
	"os"
	"testing"
)

// Short is [testing.Short] for a test that does less under -short. It marks the test, so that .ci/run runs it again in full after
// the quick tests.
func Short(t testing.TB) bool {
	if testing.Short() {
		t.Attr("short", "long")
	}
	return testing.Short()
}

// Long skips a test under -short, and says why.
func Long(t testing.TB, why string) {
	t.Helper()
	if Short(t) {
		t.Skip(why)
	}
}

// Slow is [Long] for a test that takes a few seconds. make race, which sets HEADCOUNT_RACE, runs it also under -short.
func Slow(t testing.TB) {
	t.Helper()
	if os.Getenv("HEADCOUNT_RACE") == "" {
		Long(t, "it takes seconds")
	}
}

// Sequential marks a test that computes for long and makes no concurrent calls. The race detector would slow it down
// tenfold, so make race RACE=short skips it.
func Sequential(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("HEADCOUNT_RACE") != "" {
		t.Skip("it makes no concurrent calls")
	}
}

// Timed is [Long] for a test that bounds wall time, such as which of two timeouts ends a wait on a real socket. It does
// not call [testing.T.Parallel], and .ci/run runs it alone, under the race detector.
func Timed(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Attr("short", "timed")
		t.Skip("it bounds wall time")
	}
}

// Rounds returns how often a randomized test repeats: full times, or short times under -short.
func Rounds[N any](t testing.TB, full, short N) N {
	if Short(t) {
		return short
	}
	return full
}
