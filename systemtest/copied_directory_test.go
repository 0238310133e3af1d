package systemtest

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// A copy of a data directory is started with its original: one of the two processes ends, and says
// why. So does whichever comes second later.
func TestCopiedDirectory(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	original := c.Nodes[2]
	if err := original.Stop(); err != nil {
		t.Fatal(err)
	}
	other := harness.NewCluster(t, 0, harness.Settings{}) // its file has the copy's addresses
	copied := other.AddNode()
	copied.ID = original.ID
	other.Nodes = []*harness.Node{c.Nodes[0], c.Nodes[1], copied}
	if err := os.CopyFS(copied.Data, os.DirFS(original.Data)); err != nil {
		t.Fatal(err)
	}

	c.Start(original)
	other.Start(copied)
	harness.Eventually(t, 20*time.Second, "one of the two ends", func() error {
		if original.Process.Running() && copied.Process.Running() {
			return errors.New("both run")
		}
		return nil
	})
	stays, ended := original, copied
	if !original.Process.Running() {
		stays, ended = copied, original
	}
	c.WaitReady(stays)
	wantSecondProcess(t, ended, stays)

	if ended == original {
		c.Start(original)
	} else {
		other.Start(copied)
	}
	wantSecondProcess(t, ended, stays)
	c.WaitReady(c.Nodes[0], c.Nodes[1], stays)
}

func wantSecondProcess(t *testing.T, ended, stays *harness.Node) {
	t.Helper()
	select {
	case <-ended.Process.Done:
	case <-time.After(harness.Scaled(10 * time.Second)):
		t.Fatalf("two processes run as %s", ended.ID)
	}
	log, err := os.ReadFile(ended.Log)
	if err != nil {
		t.Fatal(err)
	}
	if want := "another process runs as node n3 at " + stays.Peer; ended.Process.Err == nil || !strings.Contains(harness.LastLines(log, 3), want) {
		t.Errorf("it ended with %v, want %q in:\n%s", ended.Process.Err, want, harness.LastLines(log, 3))
	}
}
