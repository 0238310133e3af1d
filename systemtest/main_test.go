package systemtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"headcount/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if err := parseFlags(); err != nil {
		fmt.Fprintln(os.Stderr, "setting the flags of go test:", err)
		return 1
	}
	defer stopSharedPostgres()
	if headcountPath = os.Getenv(insideName); headcountPath != "" {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "headcount-systemtest-")
	if err != nil {
		fmt.Fprintln(os.Stderr, "making a directory for the command:", err)
		return 1
	}
	defer os.RemoveAll(dir)

	headcountPath = filepath.Join(dir, "headcount")
	if err := buildHeadcount(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// unavailable skips a test that lacks its namespaces or programs, and fails it where CI is set.
func unavailable(t testing.TB, err error) {
	t.Helper()
	testenv.Unavailable(t, err)
}

// writesPerLoad is how many acknowledged writes a load with a fault must reach.
func writesPerLoad(t testing.TB) int {
	const name = "HEADCOUNT_SYSTEMTEST_WRITES"
	given := os.Getenv(name)
	switch {
	case given == "" && testing.Short():
		return 20_000
	case given == "":
		return 50_000
	}
	writes, err := strconv.Atoi(given)
	if err != nil || writes < 1000 {
		t.Fatalf("%s=%q: want a number from 1000 up", name, given)
	}
	return writes
}

// scaled lengthens a deadline for the race detector's slower processes.
func scaled(d time.Duration) time.Duration {
	if raceBuild {
		return 4 * d
	}
	return d
}

// eventually asks until check returns nil, and fails the test with the last
// error when that took longer than the limit.
func eventually(t testing.TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(scaled(limit))
	for {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v: %v", what, scaled(limit), err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
