// Package rejected counts the records that a server rejects, in a [Log], for metrics and findings. Operators need these counts
// because log shippers look only at the status of a reply, which is 200 if any record was good.
package rejected

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/internal/errcode"
	"headcount/internal/metric"
	"headcount/internal/ratelog"
)

// Cause is why a record is rejected.
type Cause int

// The causes.
const (
	Malformed Cause = iota // no JSON, an unknown key, or too long
	ID
	Segment
	Expiry
	Order
	Forbidden
	SegmentsFull
	causes
)

func (c Cause) String() string {
	return [causes]string{"malformed", "id", "segment", "expiry", "order", "forbidden", "segments_full"}[c]
}

// Code returns what the sender of such a record is told.
func (c Cause) Code() errcode.Code {
	return [causes]errcode.Code{
		Malformed: errcode.Malformed, ID: errcode.BadID, Segment: errcode.BadSegment, Expiry: errcode.BadExpiry,
		Order: errcode.BadOrder, Forbidden: errcode.Forbidden, SegmentsFull: errcode.SegmentsFull,
	}[c]
}

// Counts are numbers of records by cause.
type Counts [causes]uint64

// recentFor is how far [Log.Recent] looks back at least. It looks back twice as far at most.
const recentFor = 5 * time.Minute

// Log is what one server has rejected. Its methods may be called from any goroutine.
type Log struct {
	Read   atomic.Uint64 // records, good or bad
	logger *ratelog.Logger

	mu           sync.Mutex
	all          Counts
	older, newer sample
}

// sample is the totals at one time.
type sample struct {
	at       time.Time
	read     uint64
	rejected Counts
}

// New returns an empty log.
func New(logger *slog.Logger) *Log { return &Log{logger: ratelog.New(logger)} }

// Add counts the rejections of a request. The line that it logs quotes nothing from the records, because any field may hold
// a user ID.
func (l *Log) Add(counts Counts, token string) {
	for cause, n := range counts {
		if n > 0 {
			l.mu.Lock()
			l.all[cause] += n
			l.mu.Unlock()
			l.logger.Warn("records were rejected: the reply to their sender has the details", Cause(cause).String(), "records", n, "token", token)
		}
	}
}

// Recent returns how many records were read and rejected in the last minutes, and the most frequent cause. It must be
// called regularly.
func (l *Log) Recent(now time.Time) (read, rejected uint64, mostly Cause) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.newer.at) >= recentFor {
		l.older, l.newer = l.newer, sample{now, l.Read.Load(), l.all}
	}
	var recent Counts
	for cause := range recent {
		recent[cause] = l.all[cause] - l.older.rejected[cause]
		rejected += recent[cause]
	}
	return max(l.Read.Load()-l.older.read, rejected), rejected, Cause(slices.Index(recent[:], slices.Max(recent[:])))
}

// Collect sends a counter for each cause, also of zero, so that the first rejection shows as an increase.
func (l *Log) Collect(ch chan<- prometheus.Metric) {
	l.mu.Lock()
	all := l.all
	l.mu.Unlock()
	for cause, n := range all {
		metric.RecordsRejected.Send(ch, float64(n), Cause(cause).String())
	}
}
