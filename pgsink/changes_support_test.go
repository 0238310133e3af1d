package pgsink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/pglayout"
)

const (
	feedEpoch  = 1_700_000_000
	feedBucket = 10
)

// watching is a cluster of logs with a clock that the test sets. It is a [feed.Cluster].
type watching struct {
	*testing.T
	url    string
	shards []*log

	mu    sync.Mutex
	facts feed.Facts
}

func newWatching(t *testing.T, shards int) *watching {
	w := &watching{T: t, url: newDatabase(t), facts: feed.Facts{Incarnation: testStream.Incarnation, Bucket: feedBucket, PurgeWithin: 86400, Certain: true, Stamp: 1}}
	for i := range shards {
		l := newLog(uint64(i))
		l.owns = func(id []byte) bool { return int(id[len(id)-1])%shards == i }
		w.shards = append(w.shards, l)
	}
	w.pass(feedEpoch)
	return w
}

func (w *watching) Facts() feed.Facts {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.facts.Stamp++ // it is a clock, and passes the events that were raised to it
	return w.facts
}

func (w *watching) change(do func(*feed.Facts)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do(&w.facts)
}

func (w *watching) Sync(context.Context) error { return nil }

func (w *watching) Advance(_ context.Context, by time.Duration) error {
	w.change(func(f *feed.Facts) { f.Stamp += (by + time.Hour).Microseconds() }) // it hardly runs by itself
	return nil
}

func (w *watching) Oldest(_ context.Context, at pglayout.Progress) (int64, error) {
	oldest := int64(math.MaxInt64)
	for i, l := range w.shards {
		l.mu.Lock()
		b, dropped := l.cut(at[uint32(i)].Reached(), 1), l.dropped
		l.mu.Unlock()
		if dropped > at[uint32(i)].Done {
			return 0, errors.New("the outbox has moved on")
		}
		oldest = slices.Min(append(b.Times, oldest))
	}
	return oldest, nil
}

func (w *watching) pass(seconds int64) {
	for _, l := range w.shards {
		l.now.Add(seconds)
	}
	w.change(func(f *feed.Facts) { f.Now += seconds })
}

func (w *watching) open(url string, o Options) *Sink {
	s := mustOpen(w, url, o)
	s.Feed().Cluster = w
	return s
}

// watch makes these the watched segments.
func (w *watching) watch(s *Sink, titles ...string) {
	w.Helper()
	w.change(func(f *feed.Facts) {
		f.Watches = map[string]int64{}
		for _, title := range titles {
			f.Watches[title] = f.Now
		}
	})
	if err := s.Feed().Align(soon(w)); err != nil {
		w.Fatal(err)
	}
}

// keep runs keepers in short terms, since each begins with all chores.
func (w *watching) keep(s *Sink) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for term := 30 * time.Millisecond; ctx.Err() == nil; term += term / 20 {
			ctx, cancel := context.WithTimeout(ctx, term)
			s.Feed().Keep(ctx)
			cancel()
		}
	})
	stop = func() { cancel(); running.Wait() }
	w.Cleanup(stop)
	return stop
}

func (w *watching) lead(s *Sink, shard int) (stop func()) {
	return lead(w, s, Stream{testStream.Incarnation, uint32(shard)}, w.shards[shard])
}

func (w *watching) write(rows ...fsm.Record) {
	for _, l := range w.shards {
		if own := slices.DeleteFunc(slices.Clone(rows), func(r fsm.Record) bool { return r.ID != nil && !l.owns(r.ID) }); len(own) > 0 {
			l.append(own...)
		}
	}
}

func (w *watching) drain() {
	w.Helper()
	for _, l := range w.shards {
		for acked := l.Acked(); !l.isDrained(); acked = l.Acked() {
			eventually(w, "more is acknowledged", func() bool { return l.Acked() > acked })
		}
	}
}

func (w *watching) await(condition string) {
	w.Helper()
	conn := connect(w, w.url)
	eventually(w, condition, func() (holds bool) {
		if err := conn.QueryRow(soon(w), "SELECT "+condition).Scan(&holds); err != nil {
			w.Fatal(err)
		}
		return holds
	})
}

// expect requires exactly these events after a cursor, and returns the next.
func (w *watching) expect(s *Sink, after string, want ...string) string {
	w.Helper()
	var p feed.Page
	eventually(w, fmt.Sprint(want), func() bool {
		var err error
		if p, err = s.Feed().Read(soon(w), feed.Query{After: after, Limit: 100}); err != nil {
			w.Fatal(err)
		}
		return len(p.Changes) >= len(want)
	})
	var got []string
	for _, c := range p.Changes {
		got = append(got, strings.TrimSpace(c.User+" "+c.Change+" "+c.Reason))
	}
	if !slices.Equal(got, want) {
		w.Fatalf("events %q, want %q", got, want)
	}
	return p.Next
}

func (w *watching) expectGone(s *Sink, after, cause string) {
	w.Helper()
	if _, err := s.Feed().Read(soon(w), feed.Query{After: after, Limit: 1}); !errors.Is(err, feed.ErrGone) || !strings.Contains(err.Error(), cause) {
		w.Fatalf("after %s: %v, want that it is gone for %q", after, err, cause)
	}
}

// feedModel finds events by comparing plain maps.
type feedModel struct {
	members memberships
	events  map[membership][]string
}

func (m feedModel) tell(k membership, what string, at int64) {
	m.events[k] = append(m.events[k], fmt.Sprint(what, " ", at))
}

func (m feedModel) expire(now int64) {
	for k, expiry := range m.members {
		if end := (expiry + feedBucket - 1) / feedBucket * feedBucket; end <= now {
			delete(m.members, k)
			m.tell(k, "expired", end)
		}
	}
}

func (m feedModel) apply(now int64, r fsm.Record) {
	before := maps.Clone(m.members)
	if r.Op != fsm.OpPut || r.Expiry > now {
		m.members.apply([]fsm.Record{r})
	}
	for k := range m.members {
		if before[k] == 0 {
			m.tell(k, "entered", now)
		}
	}
	for k := range before {
		switch {
		case m.members[k] != 0:
		case r.Op == fsm.OpReplace && k.segment == string(r.Segment):
			m.tell(k, "replaced", now)
		case r.Op.IsWholeSegment():
			m.tell(k, "emptied", now)
		default:
			m.tell(k, "removed", now)
		}
	}
	for k := range m.events {
		if (r.Op == fsm.OpErase || r.Op == fsm.OpSuppress) && k.id == string(r.ID) {
			m.tell(k, "erased", now)
		}
	}
}
