package supervise

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func shell(t *testing.T, script string) Node {
	return Node{ID: "n1", Command: []string{"sh", "-c", script}, Env: os.Environ(), Log: filepath.Join(t.TempDir(), "n1", "node.log")}
}

func TestANodeThatFailsIsStartedAgainEvenWithoutItsDirectory(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var said []string
	n := shell(t, `rm -r "$0"; exit 3`)
	n.Command = append(n.Command, filepath.Dir(n.Log))
	err := n.Run(ctx, func(format string, args ...any) {
		if said = append(said, fmt.Sprintf(format, args...)); len(said) == 3 {
			cancel()
		}
	})
	if err != nil || len(said) < 3 || !strings.Contains(said[1], "ended (exit status 3)") || !strings.HasPrefix(said[2], "node n1 pid ") {
		t.Errorf("%v, and it said %q", err, said)
	}
}

func TestANodeThatRefusesItsDirectoryIsNotStartedAgain(t *testing.T) {
	const why = "the directory belongs to another cluster"
	err := shell(t, "echo starting; echo 'headcount serve: "+why+"' >&2; exit 1").Run(t.Context(), t.Logf)
	if err == nil || !strings.HasSuffix(err.Error(), "another directory): "+why) {
		t.Errorf("%v, want the node's reason", err)
	}
}
