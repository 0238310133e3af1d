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
		Name: "raft", Level: level, Output: &raftWriter{logger: logger, seen: make(map[string]*recurrence)}, DisableTime: true,
	})
}

// A rule gives one of Raft's warnings or errors another level.
type rule struct {
	message string // how the message begins
	cause   string // what else its line must contain
	level   slog.Level
}

// warnIfLasting is the level of trouble that Raft overcomes by itself, and that every start and every change of leader
// brings. Such a message is for debugging until it has recurred for [lastingAfter], and a warning from then on.
const warnIfLasting = slog.LevelWarn - 1

// rules are tried in order. A message without a rule keeps Raft's level.
var rules = []rule{
	// This node is stopping.
	{"failed to", net.ErrClosed.Error(), slog.LevelDebug},
	{"failed to decode incoming command", raft.ErrTransportShutdown.Error(), slog.LevelDebug},
	// This node no longer leads.
	{"failed to", raft.ErrNotLeader.Error(), slog.LevelDebug},
	{"peer has newer term, stopping replication", "", slog.LevelDebug},
	// The snapshot is tried again.
	{"failed to take snapshot", snapshotPutOff, slog.LevelDebug},
	// The follower lags, and gets a snapshot.
	{"failed to get log:", raft.ErrLogNotFound.Error(), slog.LevelDebug},

	// The transfer of a snapshot has broken off.
	{"failed to install snapshot", "i/o timeout", slog.LevelWarn},
	{"failed to send snapshot to", "i/o timeout", slog.LevelWarn},
	{"failed to copy snapshot", "i/o timeout", slog.LevelWarn},
	{"failed to receive whole snapshot", "", slog.LevelWarn},

	// A group has no leader yet. The loss of a known leader, whose address the message then has, is a warning at once.
	{"heartbeat timeout reached, starting election", "last-leader-addr= ", warnIfLasting},
	{"heartbeat timeout reached, not part of", "", warnIfLasting},
	{"no known peers", "", warnIfLasting},
	{"not part of stable configuration", "", warnIfLasting},
	{"Election timeout reached", "", warnIfLasting},
	{"rejecting vote request", "", warnIfLasting},
	{"rejecting pre-vote request", "", warnIfLasting},
	{"duplicate requestVote", "", warnIfLasting},
	// A leader looks for the end of a follower's log.
	{"appendEntries rejected", "", warnIfLasting},
	{"failed to get previous log", raft.ErrLogNotFound.Error(), warnIfLasting},
	// A peer does not answer, or has not opened the group yet.
	{"failed to contact:", "", warnIfLasting},
	{"failed to heartbeat to", "", warnIfLasting},
	{"failed to appendEntries to", "", warnIfLasting},
	{"failed to make requestVote RPC", "", warnIfLasting},
	{"failed to flush response", "", warnIfLasting},
	{"failed to decode incoming command", "i/o timeout", warnIfLasting},
	{"failed to decode incoming command", "connection reset by peer", warnIfLasting},
}

const (
	// repeatAfter is how long a warning or an error is not repeated: Raft reports every
	// attempt to reach a node that is down, several times a second and group.
	repeatAfter = 10 * time.Second

	// Trouble is lasting once its message has come lastingTimes, over at least lastingAfter.
	lastingAfter = 10 * time.Second
	lastingTimes = 4

	// Trouble has ended if its message has not come for endedAfter, which is above Raft's longest pause between attempts.
	endedAfter = 30 * time.Second
)

// raftWriter takes hclog's lines apart: "[WARN]  raft.shard-0: message: key=value".
type raftWriter struct {
	logger *slog.Logger

	mu   sync.Mutex
	seen map[string]*recurrence // by source and message, without the values. Raft has a few dozen messages.
}

// recurrence is the recent history of one message.
type recurrence struct {
	first, latest time.Time
	times         int
	logged        time.Time // as a warning or an error
}

func (w *raftWriter) Write(line []byte) (int, error) {
	label, text, _ := strings.Cut(string(bytes.TrimSpace(line)), " ")
	text = strings.TrimSpace(text)
	level := slog.LevelInfo
	switch label {
	case "[DEBUG]":
		level = slog.LevelDebug
	case "[WARN]":
		level = levelByRules(text, slog.LevelWarn)
	case "[ERROR]":
		level = levelByRules(text, slog.LevelError)
	}
	if level > slog.LevelInfo {
		level = w.levelByRecurrence(text, level)
	}
	w.logger.Log(context.Background(), level, text)
	return len(line), nil
}

// levelByRules returns the level of the first rule that matches a line, or else Raft's own level.
func levelByRules(text string, own slog.Level) slog.Level {
	_, message, _ := strings.Cut(text, ": ")
	for _, r := range rules {
		if strings.HasPrefix(message, r.message) && strings.Contains(message, r.cause) {
			return r.level
		}
	}
	return own
}

// levelByRecurrence counts a message, and returns the level at which to log it this time. That is
// the level for debugging if the trouble is not yet lasting, or if the message was logged lately.
func (w *raftWriter) levelByRecurrence(text string, level slog.Level) slog.Level {
	key := text
	if parts := strings.SplitN(text, ": ", 3); len(parts) == 3 {
		key = parts[0] + parts[1]
	}
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.seen[key]
	if r == nil || now.Sub(r.latest) > endedAfter {
		r = &recurrence{first: now}
		w.seen[key] = r
	}
	r.latest = now
	r.times++
	if level == warnIfLasting {
		if r.times < lastingTimes || now.Sub(r.first) < lastingAfter {
			return slog.LevelDebug
		}
		level = slog.LevelWarn
	}
	if now.Sub(r.logged) < repeatAfter {
		return slog.LevelDebug
	}
	r.logged = now
	return level
}
