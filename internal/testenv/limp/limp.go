// Package limp makes a child process slow without ending it, for tests and benchmarks.
//
// Each fault lasts until its repair function is called. The function may be called twice, or after the process has ended.
package limp

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"headcount/internal/child"
)

// Hung is a delay of syncs that outlasts any test.
const Hung = 10 * time.Minute

const (
	attachWithin = 30 * time.Second

	// A starved process gets a ninth of the time, which is enough for a leader's heartbeats.
	stoppedFor = 400 * time.Millisecond
	runningFor = 50 * time.Millisecond
)

// SlowSyncs delays every fsync and fdatasync that a process begins after it has returned. The repair also releases
// the syncs that are waiting. A process that exits during a delay may not be gone before the delay or the fault ends.
//
// It needs Linux, strace, and the right to trace the process. Tracing also makes all other system calls cost more.
func SlowSyncs(pid int, delay time.Duration) (repair func(), err error) {
	var said bytes.Buffer
	strace := exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_enter=", delay.Microseconds()), "-p", strconv.Itoa(pid))
	strace.Stderr = &said
	ended, err := child.Start(strace, syscall.SIGKILL)
	if err != nil {
		return nil, fmt.Errorf("starting strace: %w", err)
	}
	repair = func() {
		_ = strace.Process.Kill() // it may have ended with the process
		<-ended
	}
	late := time.After(attachWithin)
	for !isTraced(pid, strace.Process.Pid) {
		select {
		case <-ended:
			return nil, fmt.Errorf("strace cannot trace process %d: %s", pid, bytes.TrimSpace(said.Bytes()))
		case <-late:
			repair()
			return nil, fmt.Errorf("strace has not attached to process %d within %v", pid, attachWithin)
		case <-time.After(5 * time.Millisecond):
		}
	}
	return repair, nil
}

// isTraced reports whether a tracer has attached to every thread of a process.
func isTraced(pid, tracer int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, thread := range threads {
		status, err := os.ReadFile(thread)
		if err != nil || !bytes.Contains(status, fmt.Appendf(nil, "TracerPid:\t%d\n", tracer)) {
			return false
		}
	}
	return len(threads) > 0
}

// CanSlowSyncs tries [SlowSyncs] on a process of its own, and says why it does not work on this machine.
func CanSlowSyncs() error {
	idle := exec.Command("sleep", "60")
	ended, err := child.Start(idle, syscall.SIGKILL)
	if err != nil {
		return err
	}
	defer func() {
		_ = idle.Process.Kill() // it ends by itself otherwise
		<-ended
	}()
	repair, err := SlowSyncs(idle.Process.Pid, time.Second)
	if err != nil {
		return err
	}
	repair()
	return nil
}

// Starve lets a process run for 50 ms in every 450, as under a processor quota or while it swaps.
func Starve(process *os.Process) (repair func()) {
	repaired := make(chan struct{})
	hold := func(signal syscall.Signal, long time.Duration) (goOn bool) {
		_ = process.Signal(signal) // it may have ended
		select {
		case <-repaired:
			return false
		case <-time.After(long):
			return true
		}
	}
	var cycling sync.WaitGroup
	cycling.Go(func() {
		for goOn := true; goOn; {
			hold(syscall.SIGSTOP, stoppedFor)
			goOn = hold(syscall.SIGCONT, runningFor)
		}
	})
	return sync.OnceFunc(func() {
		close(repaired)
		cycling.Wait()
	})
}
