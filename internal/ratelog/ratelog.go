// Package ratelog provides a rate-limited [Logger] for warnings that others can cause many times a second, such as a refused
// connection.
package ratelog

import (
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	period     = 10 * time.Second
	reasonsMax = 32 // that are logged in a period
)

// Logger logs each reason once in ten seconds. It may be used by many goroutines.
type Logger struct {
	logger *slog.Logger

	mu    sync.Mutex
	since time.Time
	told  []string
}

// New returns a rate-limited Logger that writes to the given logger.
func New(logger *slog.Logger) *Logger { return &Logger{logger: logger} }

// Warn logs a warning, unless one with this reason was logged lately.
func (l *Logger) Warn(message, reason string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) > period {
		l.since, l.told = time.Now(), nil
	}
	if len(l.told) < reasonsMax && !slices.Contains(l.told, reason) {
		l.told = append(l.told, reason)
		l.logger.Warn(message, append(args, "reason", reason)...)
	}
}
