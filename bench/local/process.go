package local

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"headcount/internal/child"
)

// Process is a running program, with the methods Pid, Ended, Failed, Signal and Stop. Any goroutine may call them.
type Process = child.Process

// StartProcess starts the command, whose output is appended to the log file.
func StartProcess(log string, command *exec.Cmd) (*Process, error) {
	p, err := child.StartLogged(command, syscall.SIGKILL, log, 0o644)
	if err != nil {
		return nil, fmt.Errorf("starting %s: %w", filepath.Base(command.Path), err)
	}
	return p, nil
}

// Stop ends the processes in order, all at once, and waits for them.
func Stop(processes ...*Process) error {
	return child.Stop(syscall.SIGINT, 30*time.Second, processes...)
}
