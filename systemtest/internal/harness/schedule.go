//go:build linux

package harness

import (
	"flag"
	"fmt"
	"os"
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"
)

// Suite is a list of tests.
type Suite []func(*testing.T)

// Names returns the names of the suite's tests, as go test -run takes them.
func (s Suite) Names() (names []string) {
	for _, test := range s {
		qualified := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		names = append(names, strings.TrimPrefix(path.Ext(qualified), "."))
	}
	return names
}

// parseFlags parses the flags of go test, with the system tests' defaults for -parallel and -run.
func parseFlags(quick, gate Suite) error {
	// The places below bound the tests that run at once, not the number of processors.
	if err := flag.Set("test.parallel", "1000"); err != nil {
		return err
	}
	flag.Parse()
	var chosen Suite
	switch {
	case flag.Lookup("test.run").Value.String() != "":
		return nil
	case testing.Short():
		chosen = quick
	case os.Getenv("HEADCOUNT_SYSTEMTEST_GATE") == "1":
		chosen = gate
	default:
		return nil
	}
	return flag.Set("test.run", "^("+strings.Join(chosen.Names(), "|")+")$")
}

// places bounds the tests that run at once. With more, a run on two processors takes longer, because every cluster
// costs processor time while it waits. Nodes also starve, and then lose their leaderships.
var places = semaphore.NewWeighted(7)

// How many places a test takes.
const (
	lightPlaces = 1
	heavyPlaces = 2
)

// ParallelLight replaces t.Parallel in a test that mostly waits: it writes a few hundred records a
// second at most.
func ParallelLight(t *testing.T) {
	t.Helper()
	t.Parallel()
	take(t, lightPlaces)
	logRunTime(t)
}

// ParallelHeavy replaces t.Parallel in a test that keeps up to one processor busy.
func ParallelHeavy(t *testing.T) {
	t.Helper()
	t.Parallel()
	take(t, heavyPlaces)
	logRunTime(t)
}

// ParallelLongest is ParallelHeavy for the longest test, and for no other. It takes its places before
// the rest compete for them, so the run does not end with this test alone.
func ParallelLongest(t *testing.T) {
	take(t, heavyPlaces)
	t.Parallel()
}

// take waits for n places, and keeps them until the test's processes have ended.
func take(t *testing.T, n int64) {
	if err := places.Acquire(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { places.Release(n) })
}

// logRunTime notes how long a test takes from now on. The time that go test prints includes the wait
// for a place.
func logRunTime(t *testing.T) {
	t.Helper()
	began := time.Now()
	t.Cleanup(func() { t.Attr("seconds", fmt.Sprintf("%.1f", time.Since(began).Seconds())) })
}
