package pgsink

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/feed"
	"headcount/internal/pgurl"
)

// Options of [Open]. Zero values stand for the defaults.
type Options struct {
	Logger *slog.Logger // nil: silence

	// Shards is how many Runs are expected at once. The pool has at most two connections more,
	// opened when they are needed; further Runs share them. Default 16.
	Shards int

	// Connections is how many the Runs divide among themselves to catch up. Each has at least
	// one. Default 4, and at most Shards.
	Connections int

	// FlushRowsMax bounds the rows that a Run writes at once, unless a single entry has more. Default 100,000.
	FlushRowsMax int

	// An acknowledgement is one Raft entry, so it covers many flushes: one at most every
	// AckInterval, or earlier after AckRows rows. Defaults 200 ms and 50,000.
	AckInterval time.Duration
	AckRows     int

	// Dir takes the list of a segment's members while all of them change: some 30 bytes for each.
	// It is the system's for such files, if it is empty.
	Dir string

	// Rows that expired longer ago than Retention are deleted; 0: never. The leader of shard 0
	// scans the table for them, again RetentionEvery after the last scan (default 6 h), and
	// pauses for RetentionPause after each page (default 50 ms).
	Retention                      time.Duration
	RetentionEvery, RetentionPause time.Duration

	// ChangesKeep is how long the feed keeps its events. Default 7 days.
	ChangesKeep time.Duration

	// How often the cursor is written while there is nothing to flush, to see that PostgreSQL works. Default 1 min.
	IdleCheck time.Duration

	// How often [Sink.WatchLosses] asks PostgreSQL. Default 5 s.
	LossesEvery time.Duration

	// Limits. connect_timeout, lock_timeout and statement_timeout in the URL override them.
	ConnectTimeout   time.Duration // default 5 s
	LockTimeout      time.Duration // default 10 s
	StatementTimeout time.Duration // default 30 s; a round trip may take twice as long

	// Wait after a failure. Defaults 50 ms, doubling up to 5 s.
	BackoffMin, BackoffMax time.Duration
}

func (o Options) withDefaults() Options {
	fill(&o.Shards, 16)
	fill(&o.Connections, 4)
	o.Connections = min(o.Connections, o.Shards)
	fill(&o.FlushRowsMax, 100_000)
	fill(&o.AckInterval, 200*time.Millisecond)
	fill(&o.AckRows, 50_000)
	fill(&o.RetentionEvery, retentionEvery)
	fill(&o.RetentionPause, retentionPause)
	fill(&o.IdleCheck, time.Minute)
	fill(&o.LossesEvery, 5*time.Second)
	fill(&o.ConnectTimeout, 5*time.Second)
	fill(&o.LockTimeout, 10*time.Second)
	fill(&o.StatementTimeout, 30*time.Second)
	fill(&o.BackoffMin, 50*time.Millisecond)
	fill(&o.BackoffMax, 5*time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

func (o Options) limits() pgurl.Limits {
	return pgurl.Limits{Connect: o.ConnectTimeout, Lock: o.LockTimeout, Statement: o.StatementTimeout}
}

func fill[T int | time.Duration](value *T, otherwise T) {
	if *value <= 0 {
		*value = otherwise
	}
}

// Sink writes to one PostgreSQL database.
type Sink struct {
	o      Options
	config *pgx.ConnConfig // for connections outside of the pool
	pool   *pgurl.Pool
	feed   *feed.Feed
	schema schema
	stats  stats
	losses atomic.Pointer[lossesReading] // the last one

	warn func(string) // of a change that stops logical replication; nil: such a change is refused

	converting atomic.Pointer[string] // see [Sink.Conversion]

	migrations shortcut      // see [run.takesLargeLists]
	sorting    chan struct{} // holds an element for each comparison of two segments, which takes PostgreSQL's disk

	behind atomic.Int64 // Runs whose last batch was large: they share the connections
}

// Open parses the URL and prepares the connections; it makes none, so PostgreSQL need not
// be up. The error does not repeat the URL's password. The caller closes the Sink.
func Open(url string, o Options) (*Sink, error) {
	o = o.withDefaults()
	s := &Sink{o: o, schema: newSchema(), sorting: make(chan struct{}, 2)}
	pool, err := pgurl.OpenPool(url, pgurl.PoolOptions{
		Limits: o.limits(), Connections: min(o.Shards, 10_000) + 2, IdleMax: 5 * time.Minute, Connected: encodeColumns,
		Guard: func() string { return s.feed.Guard() },
	})
	if err != nil {
		return nil, err
	}
	s.config, s.pool = pool.Config().ConnConfig, pool
	migrate := func(ctx context.Context) error {
		s.schema.forget() // the database may have been set back
		return s.ensureMigrated(ctx, versionFeed)
	}
	if s.feed, err = feed.Open(url, feed.Options{Migrate: migrate, Keep: o.ChangesKeep, Dir: o.Dir, Logger: o.Logger}); err != nil {
		s.pool.Close()
		return nil, err
	}
	s.stats.init(pool.Pool)
	return s, nil
}

// Close closes the connections. Every Run must have returned.
func (s *Sink) Close() {
	s.feed.Close()
	s.pool.Close()
}

// statementMax is how long PostgreSQL lets a statement take, or an hour.
func (s *Sink) statementMax() time.Duration {
	return cmp.Or(s.pool.Session.StatementTimeout, time.Hour)
}

// roundTripMax ends what would wait forever on a dead network. It is twice as long as
// PostgreSQL's own time limit, whose error says more.
func (s *Sink) roundTripMax() time.Duration { return 2 * s.statementMax() }
