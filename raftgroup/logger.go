package raftgroup

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger gives Raft a logger that writes into ours. Raft's own information is for
// debugging: what matters to an operator is logged by this package and those that use it.
func raftLogger(logger *slog.Logger) hclog.Logger {
	level := hclog.Warn
	if logger.Enabled(context.Background(), slog.LevelDebug) {
		level = hclog.Debug
	}
	return hclog.New(&hclog.LoggerOptions{
		Name: "raft", Level: level, Output: &raftWriter{logger: logger, last: make(map[string]time.Time)}, DisableTime: true,
	})
}

// levels are those of messages that Raft calls errors, although a start, a stop or a change of
// leader brings them. A cause restricts one to lines that have it.
var levels = []struct {
	message, cause string
	level          slog.Level
}{
	// This node is stopping.
	{"failed to", net.ErrClosed.Error(), slog.LevelDebug},
	{"failed to decode incoming command", raft.ErrTransportShutdown.Error(), slog.LevelDebug},
	// It leads no more.
	{"failed to", raft.ErrNotLeader.Error(), slog.LevelDebug},
	// A peer does not answer.
	{"failed to install snapshot", "i/o timeout", slog.LevelWarn},
	{"failed to send snapshot to", "i/o timeout", slog.LevelWarn},
	{"failed to copy snapshot", "i/o timeout", slog.LevelWarn},
	{"failed to receive whole snapshot", "", slog.LevelWarn},
	{"failed to decode incoming command", "i/o timeout", slog.LevelWarn},
	{"failed to heartbeat to", "", slog.LevelWarn},
	{"failed to appendEntries to", "", slog.LevelWarn},
	{"failed to make requestVote RPC", "", slog.LevelWarn},
	{"failed to flush response", "", slog.LevelWarn},
	{"failed to decode incoming command", "connection reset by peer", slog.LevelWarn},
	// Another node leads.
	{"peer has newer term, stopping replication", "", slog.LevelDebug},
	// It is tried again.
	{"failed to take snapshot", snapshotPutOff, slog.LevelDebug},
	// The follower lags, and gets a snapshot.
	{"failed to get log", raft.ErrLogNotFound.Error(), slog.LevelDebug},
}

// repeatAfter is how long a message of Raft is not repeated: it reports every
// attempt to reach a node that is down, several times a second and group.
const repeatAfter = 10 * time.Second

// raftWriter takes hclog's lines apart: "[WARN]  raft.shard-0: message: key=value".
type raftWriter struct {
	logger *slog.Logger

	mu   sync.Mutex
	last map[string]time.Time // by source and message, without the values
}

func (w *raftWriter) Write(line []byte) (int, error) {
	label, text, _ := strings.Cut(string(bytes.TrimSpace(line)), " ")
	text = strings.TrimSpace(text)
	level := slog.LevelInfo
	switch label {
	case "[DEBUG]":
		level = slog.LevelDebug
	case "[WARN]":
		level = slog.LevelWarn
	case "[ERROR]":
		level = errorLevel(text)
	}
	if level <= slog.LevelInfo || w.isNew(text) {
		w.logger.Log(context.Background(), level, text)
	}
	return len(line), nil
}

// errorLevel returns the level of what Raft calls an error.
func errorLevel(text string) slog.Level {
	_, message, _ := strings.Cut(text, ": ")
	for _, l := range levels {
		if strings.HasPrefix(message, l.message) && strings.Contains(message, l.cause) {
			return l.level
		}
	}
	return slog.LevelError
}

// isNew reports whether a message has not been logged lately. The texts are Raft's
// own, a few dozen for each group.
func (w *raftWriter) isNew(text string) bool {
	key := text
	if parts := strings.SplitN(text, ": ", 3); len(parts) == 3 {
		key = parts[0] + parts[1]
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last[key]) < repeatAfter {
		return false
	}
	w.last[key] = time.Now()
	return true
}
