package systemtest

import (
	"io"
	"os"
	"syscall"
	"testing"
	"time"
)

// A node goes on when whoever reads its log ends, and SIGHUP stops it in order.
func TestLogReaderEndsThenHangup(t *testing.T) {
	parallelLight(t)
	c := newCluster(t, 1, settings{})
	n := c.nodes[0]
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	n.process = startWith(t, headcountPath, n.id, writer, writer, "serve", "--config", c.writeFile(c.nodes), "--node", n.id)
	go io.Copy(io.Discard, reader) // ends when the reader is closed
	c.waitReady(n)
	reader.Close()
	if _, err := writer.WriteString("\n"); err == nil {
		t.Fatal("the pipe still has a reader")
	}
	// It logs that it stops, so it would end by SIGPIPE now.
	if err := n.process.stop(syscall.SIGHUP, scaled(20*time.Second)); err != nil {
		t.Error(err)
	}
}
