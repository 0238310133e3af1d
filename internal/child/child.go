// Package child starts child processes that end with this process (on Linux), and stops them. See [Start] and [Stop].
package child

import (
	"os/exec"
	"runtime"
	"syscall"
)

// Start starts a command, and returns a channel that is closed once the command has ended and its ProcessState is set. On
// Linux, if this process ends first, even by kill -9, the kernel sends the given signal to the command.
//
// The command runs in its own session, as a service does: a terminal's Ctrl-C does not reach it, and Linux divides processor
// time between sessions.
func Start(command *exec.Cmd, orphaned syscall.Signal) (ended <-chan struct{}, err error) {
	if command.SysProcAttr == nil {
		command.SysProcAttr = &syscall.SysProcAttr{}
	}
	command.SysProcAttr.Setsid = true
	signalOrphan(command.SysProcAttr, orphaned)
	started, done := make(chan error, 1), make(chan struct{})
	go func() {
		// To the kernel the parent is the thread that started the process.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(done)
		err := command.Start()
		started <- err
		if err == nil {
			_ = command.Wait() // ProcessState has it
		}
	}()
	return done, <-started
}
