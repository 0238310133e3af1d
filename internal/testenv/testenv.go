// Package testenv skips or fails a test on a machine that lacks a program or a privilege.
// The test is skipped unless CI is set. With CI set it fails, so a pass there means that no test lacked anything.
//
// The package also has helpers that the tests of several packages share, such as [Proxy].
package testenv

import (
	"flag"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Unavailable ends a test that cannot run on this machine.
func Unavailable(t testing.TB, why error) {
	t.Helper()
	LeaveOut(t, "this test", why)
	t.SkipNow()
}

// LeaveOut notes that a test goes on without one of its parts.
func LeaveOut(t testing.TB, part string, why error) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf("CI is set, so %s may not be left out: %v", part, why)
	}
	t.Logf("left out: %s: %v", part, why)
}

// SideBySide runs the tests of a package, so many parallel ones at once unless -parallel says otherwise. It is for
// the TestMain of tests that mostly wait: the default is one for each processor.
func SideBySide(m *testing.M, tests int) {
	// The same flag counts the fuzzer's workers, which do not wait.
	if !slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.fuzz=") }) {
		if err := flag.Set("test.parallel", strconv.Itoa(tests)); err != nil { // the command line is read after this
			panic(err)
		}
	}
	m.Run()
}
