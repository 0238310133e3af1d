package pglocal

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"syscall"

	"headcount/internal/child"
)

// process is a running postmaster. One goroutine starts it and waits for it.
type process struct {
	pid    int
	handle *os.Process
	done   <-chan struct{} // closed once the process has been waited for
}

// startProcess starts cmd as the account.
func startProcess(cmd *exec.Cmd, a account) (*process, error) {
	cmd.SysProcAttr = a.attributes()
	ended, err := child.Start(cmd, syscall.SIGINT)
	if err != nil {
		return nil, err
	}
	return &process{pid: cmd.Process.Pid, handle: cmd.Process, done: ended}, nil
}

// signal does nothing once the process has ended: os.Process sees to it that no
// stranger who got the same number since is hit.
func (p *process) signal(sig syscall.Signal) {
	_ = p.handle.Signal(sig)
}

// runAs runs cmd to its end as the account and returns what it said.
func runAs(cmd *exec.Cmd, a account) (said []byte, err error) {
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.SysProcAttr = a.attributes()
	ended, err := child.Start(cmd, syscall.SIGKILL)
	if err != nil {
		return nil, err
	}
	<-ended
	if !cmd.ProcessState.Success() {
		err = errors.New(cmd.ProcessState.String())
	}
	return output.Bytes(), err
}

// environment of the server programs: theirs alone, in one language. PGPORT,
// PGDATA and their like, set for somebody's clients, must not reach the server.
func environment(home string) []string {
	return []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "TZ=UTC", "HOME=" + home}
}
