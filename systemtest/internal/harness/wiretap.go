//go:build linux

package harness

import (
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Wiretap records what nodes send each other on their peer ports.
type Wiretap struct {
	mu   sync.Mutex
	seen []byte
}

// Tap has the others reach a node, which is not started yet, through a proxy.
func (w *Wiretap) Tap(t *testing.T, n *Node) {
	relay(t, n, func(to, from net.Conn) {
		_, _ = io.Copy(to, io.TeeReader(from, w))
		to.Close()
	})
}

// DelayPeerPort delays what other nodes send to a node that has not started yet, and its replies. It needs no namespaces.
func DelayPeerPort(t testing.TB, n *Node, delay time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	relay(t, n, func(to, from net.Conn) {
		pieces := make(chan piece, 1024)
		defer close(pieces)
		go func() {
			defer to.Close()
			for p := range pieces {
				time.Sleep(time.Until(p.due))
				_, _ = to.Write(p.bytes) // the other direction notices a failure
			}
		}()
		buffer := make([]byte, 16<<10)
		for {
			size, err := from.Read(buffer)
			if err != nil {
				return
			}
			pieces <- piece{slices.Clone(buffer[:size]), time.Now().Add(delay)}
		}
	})
}

// relay stands before a node's peer port, and calls carry for each direction of a connection. That lasts until either node ends.
func relay(t testing.TB, n *Node, carry func(to, from net.Conn)) {
	behind := n.Peer
	n.Listen, n.Peer = "127.0.0.1", strings.Replace(n.Peer, "127.0.0.1", "127.0.0.2", 1)
	ln, err := net.Listen("tcp", n.Peer)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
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
