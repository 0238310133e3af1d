package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
)

// logCounts is a [slog.Handler] that counts messages. They are the evidence that a node has looked, and done nothing.
type logCounts struct {
	mu     sync.Mutex
	counts map[string]int
}

func (*logCounts) Enabled(context.Context, slog.Level) bool { return true }
func (l *logCounts) WithAttrs([]slog.Attr) slog.Handler     { return l }
func (l *logCounts) WithGroup(string) slog.Handler          { return l }

func (l *logCounts) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts == nil {
		l.counts = make(map[string]int)
	}
	l.counts[r.Message]++
	return nil
}

func (l *logCounts) of(message string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[message]
}

// awaitLogged waits until the nodes have logged a message so many times since they first started.
func (c *testCluster) awaitLogged(message string, times int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("%q is logged %d times", message, times), func() bool { return c.logged.of(message) >= times }, func() any { return c.logged.of(message) })
}

// awaitServersHeld waits until a leader has decided several times that the servers of its group stay as they are.
func (c *testCluster) awaitServersHeld() {
	c.t.Helper()
	const message = "the next change of servers has to wait"
	c.awaitLogged(message, c.logged.of(message)+4)
}
