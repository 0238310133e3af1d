//go:build linux

package harness

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"headcount/internal/testenv"
)

// Getenv returns an environment variable, or a default if it is empty.
func Getenv(name, otherwise string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return otherwise
}

// GetenvInt is [Getenv] for an integer.
func GetenvInt(t testing.TB, name string, otherwise int) int {
	n, err := strconv.Atoi(Getenv(name, strconv.Itoa(otherwise)))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// Installed returns the path of a program, or skips the test.
func Installed(t *testing.T, program string) string {
	t.Helper()
	if program == "node" {
		testenv.NeedNodeJS(t)
	}
	path, err := exec.LookPath(program)
	if err != nil {
		if path, err = exec.LookPath("/usr/sbin/" + program); err != nil {
			testenv.Unavailable(t, fmt.Errorf("%w: make test-all installs it", err))
		}
	}
	return path
}
