package copytest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pg/pglayout"
)

// What every Cluster begins with.
const (
	Incarnation = "2f6c"
	Epoch       = 1_700_000_000
	Bucket      = 10
)

// Sink is a pgsink.Sink.
type Sink interface{ Feed() *feed.Feed }

// Cluster is a cluster of logs with a clock that the test sets. It is a [feed.Cluster].
type Cluster struct {
	*testing.T
	URL    string
	Shards []*Log

	mu    sync.Mutex
	facts feed.Facts
}

// NewCluster returns a cluster with an empty database.
func NewCluster(t *testing.T, shards int) *Cluster {
	c := &Cluster{T: t, URL: pgtest.NewDatabase(t), facts: feed.Facts{Incarnation: Incarnation, Bucket: Bucket, PurgeWithin: 86400, Certain: true, Stamp: 1}}
	for i := range shards {
		l := NewLog(uint64(i))
		l.PartCount = uint64(shards)
		l.OwnsUser = func(id []byte) bool { return int(id[len(id)-1])%shards == i }
		c.Shards = append(c.Shards, l)
	}
	c.Pass(Epoch)
	return c
}

// Facts implements [feed.Cluster].
func (c *Cluster) Facts() feed.Facts {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.facts.Stamp++ // it is a clock, and passes the events that were raised to it
	return c.facts
}

// Change changes the facts.
func (c *Cluster) Change(do func(*feed.Facts)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do(&c.facts)
}

// Sync implements [feed.Cluster].
func (c *Cluster) Sync(context.Context) error { return nil }

// Advance implements [feed.Cluster].
func (c *Cluster) Advance(_ context.Context, by time.Duration) error {
	c.Change(func(f *feed.Facts) { f.Stamp += (by + time.Hour).Microseconds() }) // it hardly runs by itself
	return nil
}

// Oldest implements [feed.Cluster].
func (c *Cluster) Oldest(_ context.Context, at pglayout.Progress) (int64, error) {
	oldest := int64(math.MaxInt64)
	for i, l := range c.Shards {
		l.Lock()
		b, dropped := l.Cut(at[uint32(i)].Reached(), 1), l.dropped
		l.Unlock()
		if dropped > at[uint32(i)].Done {
			return 0, errors.New("the outbox has moved on")
		}
		oldest = slices.Min(append(b.Times, oldest))
	}
	return oldest, nil
}

// Pass moves the clock.
func (c *Cluster) Pass(seconds int64) {
	for _, l := range c.Shards {
		l.Now.Add(seconds)
	}
	c.Change(func(f *feed.Facts) { f.Now += seconds })
}

// Watch makes these the watched segments.
func (c *Cluster) Watch(s Sink, titles ...string) {
	c.Helper()
	c.Change(func(f *feed.Facts) {
		f.Watches = map[string]int64{}
		for _, title := range titles {
			f.Watches[title] = f.Now
		}
	})
	if err := s.Feed().Align(pgtest.Soon(c)); err != nil {
		c.Fatal(err)
	}
}

// Keep runs the feed's maintainers in short terms, since each begins with all chores. A term that ends during a statement costs
// its connection, so much shorter ones would be spent on connecting.
func (c *Cluster) Keep(s Sink) (stop func()) {
	return Go(c, func(ctx context.Context) error {
		for term := 300 * time.Millisecond; ctx.Err() == nil; term += term / 20 {
			ctx, cancel := context.WithTimeout(ctx, term)
			s.Feed().Keep(ctx)
			cancel()
		}
		return nil
	})
}

// Go calls run in a goroutine, until stop is called or the test ends.
func Go(t testing.TB, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// Write gives each shard an entry with its records.
func (c *Cluster) Write(rows ...fsm.Record) {
	for _, l := range c.Shards {
		if own := slices.DeleteFunc(slices.Clone(rows), func(r fsm.Record) bool { return r.ID != nil && !l.OwnsUser(r.ID) }); len(own) > 0 {
			l.Append(own...)
		}
	}
}

// Drain waits until all is copied.
func (c *Cluster) Drain() {
	c.Helper()
	for _, l := range c.Shards {
		l.Drain(c)
	}
}

// Await waits for a condition in SQL.
func (c *Cluster) Await(condition string) {
	c.Helper()
	conn := pgtest.Connect(c, c.URL)
	pgtest.Eventually(c, condition, func() (holds bool) {
		if err := conn.QueryRow(pgtest.Soon(c), "SELECT "+condition).Scan(&holds); err != nil {
			c.Fatal(err)
		}
		return holds
	})
}

// Expect requires exactly these events after a cursor, and returns the next.
func (c *Cluster) Expect(s Sink, after string, want ...string) string {
	c.Helper()
	var p feed.Page
	pgtest.Eventually(c, fmt.Sprint(want), func() bool {
		var err error
		if p, err = s.Feed().Read(pgtest.Soon(c), feed.Query{After: after, Limit: 100}); err != nil {
			c.Fatal(err)
		}
		return len(p.Changes) >= len(want)
	})
	var got []string
	for _, e := range p.Changes {
		got = append(got, strings.TrimSpace(e.User+" "+e.Change+" "+e.Reason))
	}
	if !slices.Equal(got, want) {
		c.Fatalf("events %q, want %q", got, want)
	}
	return p.Next
}

// ExpectGone requires that a cursor is gone for a cause.
func (c *Cluster) ExpectGone(s Sink, after, cause string) {
	c.Helper()
	if _, err := s.Feed().Read(pgtest.Soon(c), feed.Query{After: after, Limit: 1}); !errors.Is(err, feed.ErrGone) || !strings.Contains(err.Error(), cause) {
		c.Fatalf("after %s: %v, want that it is gone for %q", after, err, cause)
	}
}
