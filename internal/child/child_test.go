package child_test

import (
	"errors"
	"io/fs"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"headcount/internal/child"
)

func TestAChildHasItsOwnSessionAndIsWaitedFor(t *testing.T) {
	command := exec.Command("sh", "-c", "read line; exit 3")
	input, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	ended, err := child.Start(command, syscall.SIGKILL)
	if err != nil {
		t.Fatal(err)
	}
	if session, err := unix.Getsid(command.Process.Pid); session != command.Process.Pid {
		t.Errorf("process %d is in session %d, %v", command.Process.Pid, session, err)
	}
	select {
	case <-ended:
		t.Error("ended while it waits for input")
	default:
	}
	if err := input.Close(); err != nil {
		t.Fatal(err)
	}
	<-ended
	if status := command.ProcessState.ExitCode(); status != 3 {
		t.Errorf("exit status %d, want 3", status)
	}
}

func TestAMissingProgramHasEnded(t *testing.T) {
	ended, err := child.Start(exec.Command(filepath.Join(t.TempDir(), "missing")), syscall.SIGKILL)
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v, want %v", err, fs.ErrNotExist)
	}
	<-ended
}
