package testenv

import "testing"

// Short is [testing.Short] for a test that does less then. It marks the test, so that .ci/run runs it again in full:
// after the quick tests, that runs only those with the mark.
func Short(t testing.TB) bool {
	if testing.Short() {
		t.Attr("short", "true")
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

// Timed is [Long] for a test that bounds wall time, because its subject is which of two timeouts ends a wait on a real
// socket. It does not call [testing.T.Parallel].
func Timed(t testing.TB) {
	t.Helper()
	Long(t, "it bounds wall time")
}

// Weekly is [Long] without the mark, so that only make test-all runs the test.
func Weekly(t testing.TB, why string) {
	t.Helper()
	if testing.Short() {
		t.Skip(why)
	}
}

// Rounds returns how often a randomized test repeats: full times, or short times under -short.
func Rounds[N any](t testing.TB, full, short N) N {
	if Short(t) {
		return short
	}
	return full
}
