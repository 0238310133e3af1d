//go:build linux

package harness

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Result is how a command of headcount ended.
type Result struct {
	Status         int
	Stdout, Stderr string
}

// Command runs a command until it ends.
func Command(t testing.TB, args ...string) Result {
	t.Helper()
	return CommandWith(t, nil, args...)
}

// CommandWith does the same with more in its environment.
func CommandWith(t testing.TB, environment []string, args ...string) Result {
	t.Helper()
	return runCommand(t, Program, environment, args)
}

// CommandOf is [Command] with another build of the program.
func CommandOf(t testing.TB, program string, args ...string) Result {
	t.Helper()
	return runCommand(t, program, nil, args)
}

func runCommand(t testing.TB, program string, environment, args []string) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Scaled(2*time.Minute))
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(EnvironWithoutSettings(), environment...)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) || ctx.Err() != nil {
		t.Fatalf("headcount %v: %v\n%s%s", args, err, stdout.String(), stderr.String())
	}
	return Result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// Want ends the test unless the command exited with this status and printed this word.
func (r Result) Want(t testing.TB, status int, word string) {
	t.Helper()
	if r.Status != status || !strings.Contains(r.Stdout+r.Stderr, word) {
		t.Fatalf("exit status %d, want %d and %q:\n%s%s", r.Status, status, word, r.Stdout, r.Stderr)
	}
}

// WaitSaying runs a command until it says these words.
func WaitSaying(t *testing.T, words string, args ...string) {
	t.Helper()
	Eventually(t, 20*time.Second, words, func() error {
		if got := Command(t, args...); !strings.Contains(got.Stdout+got.Stderr, words) {
			return errors.New(got.Stdout + got.Stderr)
		}
		return nil
	})
}

// Offline runs a command on the data directory of a node.
func (c *Cluster) Offline(n *Node, args ...string) Result {
	c.T.Helper()
	return Command(c.T, append(args, "--config", c.WriteFile(c.Nodes), "--node", n.ID)...)
}

// MakeCerts returns a directory with an authority, the nodes n1 to n3 and stranger, and the client app.
func MakeCerts(t *testing.T) (dir string) {
	dir = t.TempDir()
	for _, command := range []string{"ca", "node n1 n1", "node n2 n2", "node n3 n3", "node stranger stranger", "client app"} {
		Command(t, append(strings.Fields("cert "+command), "--certs", dir)...).Want(t, 0, "wrote")
	}
	return dir
}
