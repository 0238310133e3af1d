package resync

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"sync"
	"time"
)

// The steps of a run, in order. It waits again whenever the cluster has had a write.
const (
	Waiting      = "waiting" // until PostgreSQL has the whole outbox
	Comparing    = "comparing"
	Suppressions = "suppressions"
	Segments     = "segments"
	Done         = "done"
	Failed       = "failed"
)

// Progress is how far a run has come. The schema ResyncProgress of api/openapi.json describes its fields.
type Progress struct {
	Step             string   `json:"step"`
	Suppressions     int64    `json:"suppressions"`
	Segments         int64    `json:"segments"`
	SegmentsTotal    int64    `json:"segmentsTotal"`
	Memberships      int64    `json:"memberships"`
	MembershipsTotal int64    `json:"membershipsTotal"`
	Emptied          int64    `json:"emptied"`
	Skipped          int64    `json:"skipped"`
	Erased           int64    `json:"erased"`
	Warnings         []string `json:"warnings,omitempty"`
	Shrunk           []Shrink `json:"shrunk,omitempty"`
	Error            string   `json:"error,omitempty"`
}

// Shrink is a segment of which PostgreSQL has far fewer members than the cluster.
type Shrink struct {
	Title  string `json:"title"`
	Before int64  `json:"before"`
	After  int64  `json:"after"`
}

// lineEvery is far below the time after which clients and proxies give a silent reply up.
const lineEvery = time.Second

// Start calls run in a goroutine, and returns the progress that run reports, as lines of JSON: one at once, one every second, and
// a last one whose step is [Done] or [Failed]. A slow reader does not hold the run up. Close ends it, and waits for it.
func Start(ctx context.Context, run func(ctx context.Context, tell func(Progress)) error) io.ReadCloser {
	s := &stream{ended: make(chan struct{}), progress: Progress{Step: Waiting}}
	ctx, s.cancel = context.WithCancel(ctx)
	s.addLine()
	go func() {
		defer close(s.ended)
		err := run(ctx, s.tell)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.progress.Step = Done; err != nil {
			s.progress.Step, s.progress.Error = Failed, err.Error()
		}
	}()
	return s
}

type stream struct {
	cancel context.CancelFunc
	ended  chan struct{}

	unread  bytes.Buffer
	hasLast bool // line

	mu       sync.Mutex
	progress Progress
}

func (s *stream) tell(p Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = p
}

func (s *stream) addLine() {
	s.mu.Lock()
	defer s.mu.Unlock()
	line := s.progress
	s.hasLast = line.Step == Done || line.Step == Failed
	if !s.hasLast {
		line.Shrunk = nil // it may name every segment
	}
	_ = json.NewEncoder(&s.unread).Encode(line) // it has only plain types
}

func (s *stream) Read(p []byte) (int, error) {
	if s.unread.Len() == 0 && !s.hasLast {
		select {
		case <-s.ended:
		case <-time.After(lineEvery):
		}
		s.addLine()
	}
	return s.unread.Read(p)
}

func (s *stream) Close() error {
	s.cancel()
	<-s.ended
	return nil
}
