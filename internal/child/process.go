package child

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// lastWords is how many bytes of a program's output are told with an error.
const lastWords = 2000

// Process is a running program. Its methods may be called from any goroutine.
type Process struct {
	command *exec.Cmd
	log     string
	ended   <-chan struct{} // closed once it has been waited for
}

// StartLogged is [Start] for a command whose output is appended to a log file. If the file does not exist, it is created
// with the given mode.
func StartLogged(command *exec.Cmd, orphaned syscall.Signal, log string, mode os.FileMode) (*Process, error) {
	output, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, mode)
	if err != nil {
		return nil, err
	}
	defer func() { _ = output.Close() }() // the process has it too
	command.Stdout, command.Stderr = output, output
	ended, err := Start(command, orphaned)
	if err != nil {
		return nil, err
	}
	return &Process{command: command, log: log, ended: ended}, nil
}

// Pid returns the process ID.
func (p *Process) Pid() int { return p.command.Process.Pid }

// Ended is closed when the process has ended. The ProcessState of its command then says how.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Failed returns an error with the last lines of the log if the process has ended, and nil otherwise.
func (p *Process) Failed() error {
	select {
	case <-p.ended:
		said, _ := os.ReadFile(p.log) // without them, then
		return fmt.Errorf("%s ended:\n%s", filepath.Base(p.command.Path), said[max(0, len(said)-lastWords):])
	default:
		return nil
	}
}

// Signal sends the process a signal.
func (p *Process) Signal(signal syscall.Signal) error {
	if err := p.command.Process.Signal(signal); err != nil {
		return fmt.Errorf("sending %v to %s (pid %d): %w", signal, filepath.Base(p.command.Path), p.Pid(), err)
	}
	return nil
}

// Stop stops the process with SIGTERM, as the function [Stop] does.
func (p *Process) Stop(patience time.Duration) error { return Stop(syscall.SIGTERM, patience, p) }

// Stop sends a signal to all the processes at once, and waits for them to end. If any is still running after patience, Stop
// kills it and returns an error.
func Stop(signal syscall.Signal, patience time.Duration, processes ...*Process) error {
	for _, p := range processes {
		_ = p.Signal(syscall.SIGCONT) // it may be paused, or have ended
		_ = p.Signal(signal)
	}
	var errs []error
	late := time.After(patience)
	for _, p := range processes {
		select {
		case <-p.ended:
			continue
		case <-late:
			late = time.After(0) // for the others too
		}
		_ = p.Signal(syscall.SIGKILL)
		<-p.ended
		errs = append(errs, fmt.Errorf("%s (pid %d) did not stop within %s, and was killed", filepath.Base(p.command.Path), p.Pid(), patience))
	}
	return errors.Join(errs...)
}
