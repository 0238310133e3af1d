package systemtest

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// wiretap records what nodes send each other on their peer ports.
type wiretap struct {
	mu   sync.Mutex
	seen []byte
}

// tap has the others reach a node, which is not started yet, through a proxy.
func (w *wiretap) tap(t *testing.T, n *node) {
	behind := n.peer
	n.listen, n.peer = "127.0.0.1", strings.Replace(n.peer, "127.0.0.1", "127.0.0.2", 1)
	ln, err := net.Listen("tcp", n.peer)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	carry := func(to, from net.Conn) { // until either node ends
		io.Copy(to, io.TeeReader(from, w))
		to.Close()
	}
	go func() {
		for {
			from, err := ln.Accept()
			if err != nil {
				return
			}
			if to, err := net.Dial("tcp", behind); err != nil {
				from.Close()
			} else {
				go carry(to, from)
				go carry(from, to)
			}
		}
	}()
}

func (w *wiretap) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = append(w.seen, p...)
	return len(p), nil
}

// take returns what was recorded since the last call.
func (w *wiretap) take() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := w.seen
	w.seen = nil
	return string(seen)
}
