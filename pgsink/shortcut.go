package pgsink

import (
	"sync"
	"time"
)

const (
	shortcutPauseMin = 10 * time.Second
	shortcutPauseMax = 10 * time.Minute
)

// shortcut says when to try a faster way of writing that may fail. After a failure there is a pause, which doubles
// with each one in a row. Its methods may be called from any goroutine.
type shortcut struct {
	mu    sync.Mutex
	due   time.Time
	pause time.Duration
}

func (s *shortcut) isDue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !time.Now().Before(s.due)
}

func (s *shortcut) failed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.due) { // attempts that ran at once fail together
		return
	}
	s.pause = min(max(2*s.pause, shortcutPauseMin), shortcutPauseMax)
	s.due = time.Now().Add(s.pause)
}

func (s *shortcut) succeeded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pause = 0
}
