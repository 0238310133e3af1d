package child_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"headcount/internal/child"
)

// parentVariable makes the test binary play the parent that is killed.
const parentVariable = "CHILD_TEST_PARENT"

func TestAnOrphanGetsItsSignal(t *testing.T) {
	if os.Getenv(parentVariable) != "" {
		playParent(t)
		return
	}
	parent := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	parent.Env = append(os.Environ(), parentVariable+"=1")
	pipe, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = parent.Wait() }() // it is killed
	said := bufio.NewReader(pipe)
	if line, err := said.ReadString('\n'); line != "ready\n" {
		t.Errorf("the child said %q, %v", line, err)
	}
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(said); string(rest) != "signalled\n" {
		t.Errorf("the orphan said %q, %v", rest, err)
	}
}

// playParent starts a child that waits 20 s for SIGUSR1.
func playParent(t *testing.T) {
	command := exec.Command("sh", "-c", `
		trap 'trap "" USR1; echo signalled; exit' USR1
		echo ready
		for i in $(seq 200); do sleep 0.1; done`)
	command.Stdout = os.Stdout
	ended, err := child.Start(command, syscall.SIGUSR1)
	if err != nil {
		t.Fatal(err)
	}
	<-ended
}
