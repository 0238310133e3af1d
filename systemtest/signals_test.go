package systemtest

import (
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// A node goes on when whoever reads its log ends, and SIGHUP stops it in order.
func TestLogReaderEndsThenHangup(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{})
	n := c.Nodes[0]
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	n.Process = harness.StartWith(t, harness.Program, n.ID, writer, writer, "serve", "--config", c.WriteFile(c.Nodes), "--node", n.ID)
	go io.Copy(io.Discard, reader) // ends when the reader is closed
	c.WaitReady(n)
	reader.Close()
	if _, err := writer.WriteString("\n"); err == nil {
		t.Fatal("the pipe still has a reader")
	}
	// It logs that it stops, so it would end by SIGPIPE now.
	if err := n.Process.Stop(syscall.SIGHUP, harness.Scaled(20*time.Second)); err != nil {
		t.Error(err)
	}
}
