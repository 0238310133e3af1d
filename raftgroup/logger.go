package raftgroup

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// repeatAfter is how long a message is not repeated: Raft reports every attempt to reach a node that is down, several
	// times a second and group.
	repeatAfter = 10 * time.Second

	// Trouble is lasting once its message has come lastingTimes, over at least lastingAfter.
	lastingAfter = 10 * time.Second
	lastingTimes = 4

	// Trouble has ended if its message has not come for endedAfter, which is above Raft's longest pause between attempts.
	endedAfter = 30 * time.Second
)

// raftLogger returns the logger for hashicorp/raft, which warns and reports errors at every start and every change of leader,
// and overcomes that trouble by itself. So its messages become warnings only if they last. Until then its errors are
// information, and the rest is for debugging.
func raftLogger(logger *slog.Logger) hclog.Logger {
	return newLogBridge(logger, func(level hclog.Level, isLasting bool) slog.Level {
		switch {
		case isLasting:
			return slog.LevelWarn
		case level == hclog.Error:
			return slog.LevelInfo
		default:
			return slog.LevelDebug
		}
	})
}

// partsLogger returns the logger for the stores and the link, whose warnings and errors keep their levels.
func partsLogger(logger *slog.Logger) hclog.Logger {
	return newLogBridge(logger, func(level hclog.Level, _ bool) slog.Level {
		if level == hclog.Error {
			return slog.LevelError
		}
		return slog.LevelWarn
	})
}

// logBridge is an [hclog.SinkAdapter] that writes to the node's log, and limits the rate of each message.
type logBridge struct {
	logger  *slog.Logger
	levelOf func(level hclog.Level, isLasting bool) slog.Level // of a warning or an error

	mu   sync.Mutex
	seen map[string]*recurrence // by source and message, without the values. Raft has a few dozen messages.
}

// recurrence is the recent history of one message.
type recurrence struct {
	first, latest time.Time
	times         int
	logged        time.Time // above the level for debugging
}

func newLogBridge(logger *slog.Logger, levelOf func(hclog.Level, bool) slog.Level) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(&logBridge{logger: logger, levelOf: levelOf, seen: make(map[string]*recurrence)})
	return l
}

// Accept implements [hclog.SinkAdapter].
func (b *logBridge) Accept(source string, level hclog.Level, message string, args ...any) {
	message = source + ": " + message
	ours := slog.LevelDebug
	if level >= hclog.Warn {
		ours = b.count(message, level)
	}
	// The group keeps Raft's keys, such as time, apart from those of the node's log.
	b.logger.Log(context.Background(), ours, message, slog.Group("raft", args...))
}

// count notes a warning or an error, and returns the level at which to log it this time.
func (b *logBridge) count(message string, level hclog.Level) slog.Level {
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.seen[message]
	if r == nil || now.Sub(r.latest) > endedAfter {
		r = &recurrence{first: now}
		b.seen[message] = r
	}
	r.latest = now
	r.times++
	isLasting := r.times >= lastingTimes && now.Sub(r.first) >= lastingAfter
	ours := b.levelOf(level, isLasting)
	if ours == slog.LevelDebug || now.Sub(r.logged) < repeatAfter {
		return slog.LevelDebug
	}
	r.logged = now
	return ours
}
