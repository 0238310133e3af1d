package feed_test

import (
	"context"
	"os"
	"testing"
	"time"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

var put, end, erase = copytest.Put, copytest.Delete, copytest.Erase

const farOff = 4_000_000_000

// watching is a cluster whose events the real copy writes.
type watching struct{ *copytest.Cluster }

func newWatching(t *testing.T, shards int) *watching {
	return &watching{copytest.NewCluster(t, shards)}
}

func (w *watching) open() *pgsink.Sink {
	s, err := pgsink.OpenWithoutSeat(w.URL, pgsink.Options{AckRows: 1, BackoffMax: 50 * time.Millisecond})
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(s.Close)
	s.Feed().Cluster = w
	return s
}

func (w *watching) lead(s *pgsink.Sink, shard uint32) (stop func()) {
	return copytest.Go(w, func(ctx context.Context) error {
		return s.Run(ctx, pgsink.Stream{Incarnation: copytest.Incarnation, Shard: shard}, w.Shards[shard])
	})
}

// watchOne returns a cluster of one shard that watches the segment s.
func watchOne(t *testing.T) (w *watching, s *pgsink.Sink, stopCopy func()) {
	t.Parallel()
	w = newWatching(t, 1)
	s = w.open()
	w.Watch(s, "s")
	w.Keep(s)
	w.Await(`seeding IS NULL FROM headcount_watches`)
	return w, s, w.lead(s, 0)
}
