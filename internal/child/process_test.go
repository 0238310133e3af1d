package child_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"headcount/internal/child"
)

func TestAPausedProcessStopsInOrderAndLeavesItsLastWords(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	p, err := child.StartLogged(exec.Command("sh", "-c", "echo last words >&2; exec sleep 600"), syscall.SIGKILL, log, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for said := []byte{}; len(said) == 0; said, _ = os.ReadFile(log) {
		if time.Sleep(time.Millisecond); p.Failed() != nil {
			t.Fatal(p.Failed())
		}
	}
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if err := child.Stop(syscall.SIGTERM, time.Minute, p); err != nil {
		t.Error(err)
	}
	if err := p.Failed(); err == nil || !strings.Contains(err.Error(), "sh ended:\nlast words") {
		t.Errorf("%v, want the end of the log", err)
	}
}
