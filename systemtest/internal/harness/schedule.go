//go:build linux

package harness

import (
	"flag"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
)

// parseFlags parses the flags of go test, with the system tests' defaults for -parallel and -run.
func parseFlags(quick []func(*testing.T)) error {
	// The places below bound the tests that run at once, not the number of processors.
	if err := flag.Set("test.parallel", "1000"); err != nil {
		return err
	}
	flag.Parse()
	if !testing.Short() || flag.Lookup("test.run").Value.String() != "" {
		return nil
	}
	var names []string
	for _, test := range quick {
		qualified := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		names = append(names, strings.TrimPrefix(path.Ext(qualified), "."))
	}
	return flag.Set("test.run", "^("+strings.Join(names, "|")+")$")
}

// places bounds how many tests of one kind run at once.
type places chan struct{}

// With all places taken, two processors must still have time to spare: a node that is starved for half
// a second loses its leadership, which many tests do not expect.
var (
	lightPlaces = make(places, 4)
	heavyPlaces = make(places, 3)
)

// ParallelLight replaces t.Parallel in a test that mostly waits: it writes a few hundred records a
// second at most.
func ParallelLight(t *testing.T) {
	t.Helper()
	t.Parallel()
	lightPlaces.take(t)
	logRunTime(t)
}

// ParallelHeavy replaces t.Parallel in a test that keeps up to one processor busy.
func ParallelHeavy(t *testing.T) {
	t.Helper()
	t.Parallel()
	heavyPlaces.take(t)
	logRunTime(t)
}

// ParallelLongest is ParallelHeavy for the longest test, and for no other. It takes its place before
// the rest compete for one, so the run does not end with this test alone.
func ParallelLongest(t *testing.T) {
	heavyPlaces.take(t)
	t.Parallel()
}

// take waits for a place, and keeps it until the test's processes have ended.
func (p places) take(t *testing.T) {
	p <- struct{}{}
	t.Cleanup(func() { <-p })
}

// logRunTime notes how long a test takes from now on. The time that go test prints includes the wait
// for a place.
func logRunTime(t *testing.T) {
	t.Helper()
	began := time.Now()
	t.Cleanup(func() { t.Attr("seconds", fmt.Sprintf("%.1f", time.Since(began).Seconds())) })
}
