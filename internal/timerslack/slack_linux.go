package timerslack

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// The slack of a thread's timers is how much later than asked they may fire, in
// nanoseconds.
const (
	timerSlack        = 1_000_000
	timerSlackDefault = 50_000 // Linux's
)

// reexecuted marks the process that Raise has executed again.
const reexecuted = "HEADCOUNT_REEXECUTED"

// Raise executes this program again, as the same process, with timerSlack.
//
// The reason is the Go runtime's monitor thread, which sleeps for 20 µs at a time while
// goroutines enter and leave system calls (golang.org/issue/18236). On a virtual machine these
// wake-ups may take a fifth of a node's processor time. A thread inherits its slack from the one
// that created it, and the monitor is created before main runs, so only a new program image
// changes it. Go's own timers wait in whole milliseconds on Linux anyway.
//
// A process whose slack is not Linux's default keeps what it was given (by systemd's
// TimerSlackNSec=, say), and so does one that cannot be executed again.
//
// It is called before anything else runs, signal handlers included, and in the process's first
// thread: that one has the parent-death signal by which the kernel ends the nodes of a dev that
// is killed.
func Raise() {
	if os.Getenv(reexecuted) != "" {
		return
	}
	slack, err := getTimerSlack()
	if err != nil || slack != timerSlackDefault || unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlack, 0, 0, 0) != nil {
		return
	}
	reexecute()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlackDefault, 0, 0, 0)
}

// reexecute returns only if it failed.
func reexecute() {
	path, err := os.Executable()
	if err != nil {
		return
	}
	var files syscall.Rlimit // Exec sets it to what the process had before Go raised it
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return
	}
	_ = syscall.Exec(path, os.Args, append(os.Environ(), reexecuted+"=1"))
	_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files)
}

// getTimerSlack returns the calling thread's.
func getTimerSlack() (int, error) {
	return unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
}
