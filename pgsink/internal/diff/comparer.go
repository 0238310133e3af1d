package diff

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/semaphore"

	"headcount/pgsink/internal/database"
)

// Comparer compares segments for all shards of a node. It is safe for concurrent use.
type Comparer struct {
	db     database.DB
	dir    string
	shards func() int
	slots  *semaphore.Weighted // limits the scans that run

	mu      sync.Mutex
	waiting map[Segments]*scan // the scans that have not begun
}

const scansMax = 2

// gatherMax is how long a scan waits for each further shard. Shards that come later join the next scan.
const gatherMax = time.Second

// NewComparer returns a Comparer that keeps its files in dir. shards returns the number of shards that the node leads.
func NewComparer(db database.DB, dir string, shards func() int) *Comparer {
	return &Comparer{db: db, dir: dir, shards: shards, slots: semaphore.NewWeighted(scansMax), waiting: make(map[Segments]*scan)}
}

// Segments names the two segments to compare.
type Segments struct {
	Old, New  string // New is empty if Old is only emptied
	HasDrafts bool   // see [drafts.SQLUsable]
}

// Shard describes a shard that takes part in a scan.
type Shard struct {
	Owns  func(id []byte) bool
	Check func(context.Context, pgx.Tx) error // fails unless the snapshot has what the shard has written
}

// errAbandoned: the shard that ran a scan for the others has stopped.
var errAbandoned = errors.New("the scan was abandoned")

// Compare reads the segments from a snapshot that begins after the call. The caller closes the Diff.
func (c *Comparer) Compare(ctx context.Context, segments Segments, shard Shard) (*Diff, error) {
	for {
		d := newDiff(c.dir)
		err := c.fill(ctx, segments, participant{shard, d})
		if err == nil {
			err = d.merge(ctx)
		}
		if err == nil {
			return d, nil
		}
		d.Close()
		if err != errAbandoned {
			return nil, err
		}
	}
}

// fill joins the next scan of the segments, and runs it if it is the first to do so.
func (c *Comparer) fill(ctx context.Context, segments Segments, p participant) error {
	c.mu.Lock()
	s, exists := c.waiting[segments]
	if !exists {
		s = &scan{Segments: segments, done: make(chan struct{})}
		c.waiting[segments] = s
	}
	s.join(p)
	c.mu.Unlock()
	defer s.leave(p)
	if !exists {
		s.err = c.run(ctx, s)
		if ctx.Err() != nil {
			s.err = errAbandoned
		}
		close(s.done)
	}
	select {
	case <-s.done:
		return cmp.Or(ctx.Err(), s.err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Comparer) run(ctx context.Context, s *scan) error {
	if c.shards() > 1 {
		c.gather(ctx, s)
	}
	if c.slots.Acquire(ctx, 1) == nil { // otherwise ctx has ended, and the read fails
		defer c.slots.Release(1)
	}
	c.mu.Lock()
	delete(c.waiting, s.Segments)
	c.mu.Unlock()
	return s.read(ctx, c.db)
}

const sqlIsWorthSharing = `SELECT EXISTS (SELECT FROM users WHERE segment IN ($1, $2) OFFSET 50000)`

// gather waits for the other shards, unless a scan takes less time than that.
func (c *Comparer) gather(ctx context.Context, s *scan) {
	var worth bool
	_ = c.db.Brief(ctx, database.ByIndex, func(ctx context.Context, tx pgx.Tx) error { // the scan will meet any lasting error
		return tx.QueryRow(ctx, sqlIsWorthSharing, s.Old, s.New).Scan(&worth)
	})
	for grown := worth; grown && len(s.present()) < c.shards(); {
		before := len(s.present())
		gathering, cancel := context.WithTimeout(ctx, gatherMax)
		grown = s.joined.Until(gathering, func() bool { return len(s.present()) > before })
		cancel()
	}
}
