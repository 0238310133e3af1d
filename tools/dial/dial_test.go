package dial_test

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"headcount/tools/dial"
)

// nobody returns the URL of a port on which nobody listens any more.
func nobody(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return "http://" + listener.Addr().String()
}

func TestNothingAnswers(t *testing.T) {
	url := nobody(t) + "," + nobody(t)
	err := dial.Credentials{}.Status(t.Context(), url, &bytes.Buffer{})
	if err == nil || !strings.Contains(err.Error(), "connection refused") || strings.Contains(err.Error(), "\n") {
		t.Errorf("error %q: want the reason in one line", err)
	}
}

func TestStatusEndsInTime(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts in the kernel, and that is all
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := (dial.Credentials{}).Status(ctx, "http://"+silent.Addr().String(), &bytes.Buffer{}); err == nil {
		t.Error("a node that says nothing has a status")
	}
}
