package api

import (
	"runtime/debug"
	"time"
)

// Panic is a request that met a bug. Its cause is only in the log, because it may quote the request.
type Panic struct {
	Route string    // such as /users/{ID}
	At    time.Time // by [Options.Now]
}

// LatestPanic returns the latest request that panicked, and how many have since the server was made.
func (s *Server) LatestPanic() (latest Panic, count uint64) {
	if p := s.panicked.Load(); p != nil {
		return *p, s.metrics.Panics.Load()
	}
	return Panic{}, 0
}

// notePanic must be called by the goroutine that has recovered, while its stack shows the cause.
func (s *Server) notePanic(method string, r *route, cause any) {
	s.metrics.Panics.Add(1)
	s.panicked.Store(&Panic{Route: r.pattern, At: s.options.Now()})
	s.logger.Error("a handler panicked", "method", method, "route", r.pattern, "panic", cause, "stack", string(debug.Stack()))
}
