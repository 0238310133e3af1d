package systemtest

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"
)

// A copy of a data directory is started with its original: one of the two processes ends, and says
// why. So does whichever comes second later.
func TestCopiedDirectory(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{})
	original := c.nodes[2]
	if err := original.stop(); err != nil {
		t.Fatal(err)
	}
	other := newCluster(t, 0, settings{}) // its file has the copy's addresses
	copied := other.addNode()
	copied.id = original.id
	other.nodes = []*node{c.nodes[0], c.nodes[1], copied}
	if err := os.CopyFS(copied.data, os.DirFS(original.data)); err != nil {
		t.Fatal(err)
	}

	c.start(original)
	other.start(copied)
	eventually(t, 20*time.Second, "one of the two ends", func() error {
		if original.process.running() && copied.process.running() {
			return errors.New("both run")
		}
		return nil
	})
	stays, ended := original, copied
	if !original.process.running() {
		stays, ended = copied, original
	}
	c.waitReady(stays)
	wantSecondProcess(t, ended, stays)

	if ended == original {
		c.start(original)
	} else {
		other.start(copied)
	}
	wantSecondProcess(t, ended, stays)
	c.waitReady(c.nodes[0], c.nodes[1], stays)
}

func wantSecondProcess(t *testing.T, ended, stays *node) {
	t.Helper()
	select {
	case <-ended.process.done:
	case <-time.After(scaled(10 * time.Second)):
		t.Fatalf("two processes run as %s", ended.id)
	}
	log, err := os.ReadFile(ended.log)
	if err != nil {
		t.Fatal(err)
	}
	if want := "another process runs as node n3 at " + stays.peer; ended.process.err == nil || !strings.Contains(lastLines(log, 3), want) {
		t.Errorf("it ended with %v, want %q in:\n%s", ended.process.err, want, lastLines(log, 3))
	}
}
