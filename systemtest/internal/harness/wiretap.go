//go:build linux

package harness

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// Wiretap records what nodes send each other on their peer ports.
type Wiretap struct {
	mu   sync.Mutex
	seen []byte
}

// Tap has the others reach a node, which is not started yet, through a proxy.
func (w *Wiretap) Tap(t *testing.T, n *Node) {
	behind := n.Peer
	n.Listen, n.Peer = "127.0.0.1", strings.Replace(n.Peer, "127.0.0.1", "127.0.0.2", 1)
	ln, err := net.Listen("tcp", n.Peer)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	carry := func(to, from net.Conn) { // until either node ends
		_, _ = io.Copy(to, io.TeeReader(from, w))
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

// Write records bytes.
func (w *Wiretap) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = append(w.seen, p...)
	return len(p), nil
}

// Take returns what was recorded since the last call.
func (w *Wiretap) Take() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := w.seen
	w.seen = nil
	return string(seen)
}
