//go:build linux

package harness

import (
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
)

// Run is the body of TestMain, and returns its exit status. It builds the command under test, unless the process
// was started by InNamespaces, and runs the tests. Without -run, those are only the quick ones under -short, and only
// those of the gate under HEADCOUNT_SYSTEMTEST_GATE=1.
func Run(m *testing.M, quick, gate Suite) int {
	if signal.Ignored(syscall.SIGHUP) { // as under nohup. The nodes would inherit that, but not a handler
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	if err := parseFlags(quick, gate); err != nil {
		fmt.Fprintln(os.Stderr, "setting the flags of go test:", err)
		return 1
	}
	if Program = os.Getenv(InsideName); Program != "" {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "headcount-systemtest-")
	if err != nil {
		fmt.Fprintln(os.Stderr, "making a directory for the command:", err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()

	Program = filepath.Join(dir, "headcount")
	if err := buildHeadcount(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}
