package wait

import (
	"context"
	"sync/atomic"
)

// Signal tells any number of goroutines that something has changed, so that they look at it again. The zero value
// is ready. While nobody waits, a notification costs one atomic load.
type Signal struct {
	next atomic.Pointer[chan struct{}] // nil: nobody waits
}

// Next returns a channel that the next notification closes. Call Next before reading the state that may change.
func (s *Signal) Next() <-chan struct{} {
	for {
		if next := s.next.Load(); next != nil {
			return *next
		}
		if next := make(chan struct{}); s.next.CompareAndSwap(nil, &next) {
			return next
		}
	}
}

// Notify wakes all who wait. Call it after the change.
func (s *Signal) Notify() {
	if s.next.Load() == nil {
		return
	}
	if next := s.next.Swap(nil); next != nil {
		close(*next)
	}
}

// Until calls holds at once and after each notification, until it returns true or ctx ends. It returns the last result.
func (s *Signal) Until(ctx context.Context, holds func() bool) bool {
	for {
		next := s.Next()
		if holds() {
			return true
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return false
		}
	}
}
