package local

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"headcount/internal/testenv"
)

func TestDeprecatedCluster(t *testing.T) {
	testenv.Long(t, "builds the program")
	const port = 11_300 // below the ports of outgoing connections, and apart from those of other packages' tests
	program := filepath.Join(t.TempDir(), "headcount")
	if err := Build(t.Context(), program); err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{Headcount: program, Dir: t.TempDir(), Port: port, Postgres: "none"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
	}()

	if len(c.Dirs()) != Nodes {
		t.Errorf("the directories are %q", c.Dirs())
	}
	for _, dir := range c.Dirs() {
		if _, err := os.Stat(filepath.Join(dir, "groups")); err != nil {
			t.Error(err)
		}
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.AwaitEnd(ended, "n1"); !errors.Is(err, context.Canceled) {
		t.Errorf("waiting for a node that runs: %v", err)
	}
	if err := errors.Join(c.Signal("n1", syscall.SIGKILL), c.AwaitEnd(t.Context(), "n1")); err != nil {
		t.Errorf("waiting for a node that is killed: %v", err)
	}
}

func TestDeprecatedProcessStop(t *testing.T) {
	for _, c := range []struct {
		script   string
		patience time.Duration
		want     string
	}{
		{"echo ready; exec sleep 600", time.Minute, "signal: terminated"},
		{"trap '' TERM; echo ready; exec sleep 600", 10 * time.Millisecond, "signal: killed"},
	} {
		log, command := filepath.Join(t.TempDir(), "log"), exec.Command("sh", "-c", c.script)
		p, err := StartProcess(log, command)
		if err != nil {
			t.Fatal(err)
		}
		for said := []byte{}; len(said) == 0; said, _ = os.ReadFile(log) {
			select {
			case <-p.Ended():
				t.Fatal(p.Failed())
			case <-time.After(time.Millisecond):
			}
		}
		err = p.Stop(c.patience)
		<-p.Ended()
		if got := command.ProcessState.String(); got != c.want || (err != nil) != strings.HasSuffix(got, "killed") {
			t.Errorf("%s: ended with %q and the error %v, want %q", c.script, got, err, c.want)
		}
	}
}
