package pgsink

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
)

// Status is what a Sink has done and seen since it was opened.
type Status struct {
	Reachable   bool      `json:"reachable"`           // false while PostgreSQL does not answer a Run
	LastError   string    `json:"lastError,omitempty"` // the error that last ended a session, in one line
	LastErrorAt time.Time `json:"lastErrorAt,omitzero"`
	RowsFlushed uint64    `json:"rowsFlushed"`        // outbox rows whose effect is in PostgreSQL
	Flushes     uint64    `json:"flushes"`            // committed flushes
	Errors      uint64    `json:"errors"`             // sessions that ended with an error; being fenced does not count
	Fenced      uint64    `json:"fenced"`             // sessions that ended because another leader flushed
	Quarantined uint64    `json:"quarantined"`        // rows PostgreSQL refused
	LastFlush   time.Time `json:"lastFlush,omitzero"` // the time of the last flush; zero: none

	Streams []StreamStatus `json:"streams"` // sorted by incarnation and shard
}

// StreamStatus describes the copy of one shard that this node leads or has led.
type StreamStatus struct {
	Incarnation string `json:"incarnation"`
	Shard       uint32 `json:"shard"`
	Copying     bool   `json:"copying"`           // this node leads the shard now
	Failure     string `json:"failure,omitempty"` // why the shard's writes wait in the outbox; only while Copying
	Cursor      uint64 `json:"cursor"`            // the last cursor that this node read or wrote
	Gap         *Gap   `json:"gap,omitempty"`     // entries that PostgreSQL lacks and no outbox has
	Ahead       *Gap   `json:"ahead,omitempty"`   // entries that PostgreSQL has and the cluster lacks

	AheadAt time.Time `json:"-"` // when entries of Ahead were last found
}

// Gap is a range of log entries, after From and up to To, that one side lacks. In [StreamStatus.Gap] PostgreSQL lacks them,
// because it was set back or replaced. In [StreamStatus.Ahead] the cluster lacks them, because its nodes were set back.
// Several gaps are merged into one, from the lowest From to the highest To.
type Gap struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Status returns a snapshot of the Sink's counters and streams. It does not ask PostgreSQL.
func (s *Sink) Status() Status { return s.stats.status() }

// Failure returns why the copy of a shard that this node leads is failing, or "" if it is not failing.
func (s *Sink) Failure(shard uint32) string {
	status := s.Status()
	for _, stream := range status.Streams {
		if stream.Shard == shard && stream.Failure != "" {
			return stream.Failure
		}
	}
	// The copy waits a minute for a server that is silent. The reading of the losses finds that out sooner.
	if last := s.losses.Load(); last != nil && errors.Is(last.err, context.DeadlineExceeded) && status.LastFlush.Before(last.began) {
		return "PostgreSQL does not answer in time"
	}
	return ""
}

// Wait returns what holds up the copy of a shard that this node leads although nothing has failed, or "" if nothing does.
func (s *Sink) Wait(shard uint32) string {
	s.stats.Lock()
	defer s.stats.Unlock()
	for st, state := range s.stats.streams {
		switch {
		case st.Shard != shard:
		case state.wait != "":
			return state.wait
		case state.cursor < state.refill:
			return "PostgreSQL was set back to an earlier state, so the writes that it has lost are copied first"
		}
	}
	return ""
}

// Conversion describes the progress of converting the table "users" to the current layout. The result is empty once the
// conversion is done. Only the leader of shard 0 converts, so the result is always empty on other nodes.
func (s *Sink) Conversion() string { return s.schema.Conversion() }

// UpkeepFailures names the deletions in the background that fail, each with its error. The list is empty on all nodes but the
// leader of shard 0.
func (s *Sink) UpkeepFailures() []string { return s.upkeep.Failures() }

func (s *stats) status() Status {
	s.Lock()
	defer s.Unlock()
	status := Status{
		Reachable:   s.isReachable(),
		LastError:   s.lastError,
		LastErrorAt: s.lastErrorAt,
		RowsFlushed: s.rows.Load(),
		Flushes:     s.flushes.Load(),
		Errors:      s.errors.Load(),
		Fenced:      s.fenced.Load(),
		Quarantined: s.quarantined.Load(),
		LastFlush:   s.lastFlush,
		Streams:     make([]StreamStatus, 0, len(s.streams)),
	}
	for st, state := range s.streams {
		status.Streams = append(status.Streams, StreamStatus{
			Incarnation: st.Incarnation, Shard: st.Shard, Copying: state.runs > 0, Failure: state.failure,
			Cursor: state.cursor, Gap: state.gap, Ahead: state.ahead, AheadAt: state.aheadAt,
		})
	}
	slices.SortFunc(status.Streams, func(a, b StreamStatus) int {
		return cmp.Or(cmp.Compare(a.Incarnation, b.Incarnation), cmp.Compare(a.Shard, b.Shard))
	})
	return status
}

// failed records why a stream's session ended.
func (s *stats) failed(st Stream, err error) {
	s.errors.Add(1)
	s.Lock()
	defer s.Unlock()
	s.lastError, s.lastErrorAt = strings.Join(strings.Fields(err.Error()), " "), time.Now() // pgx's has several lines
	s.stream(st).failure = s.lastError
	if isUnreachable(err) {
		s.reachable = false
	}
}
