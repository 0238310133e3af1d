package pgsink

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/pgsink/internal/writer"
)

// stats is what a Sink reports of itself: metrics, which need no lock, and under the lock
// what [Status] adds to them.
type stats struct {
	set         *metrics.Set
	rows        *metrics.Counter
	flushes     *metrics.Counter
	errors      *metrics.Counter
	fenced      *metrics.Counter
	quarantined *metrics.Counter
	gaps        *metrics.Counter
	refills     *metrics.Counter
	setBacks    *metrics.Counter
	retired     *metrics.Counter
	acks        *metrics.Counter
	ackErrors   *metrics.Counter
	routes      map[writer.Route]*metrics.Counter
	took        *metrics.FloatCounter // seconds spent in flushes; divided by flushes: their duration

	runs atomic.Int64 // in progress

	sync.Mutex
	reachable   bool
	lastError   string
	lastErrorAt time.Time
	lastFlush   time.Time
	streams     map[Stream]*streamState // one for each shard this node has led
}

type streamState struct {
	runs    int    // in progress: one while this node leads the shard
	failure string // why the last session ended, until copying works again
	wait    string // what the run does or waits for before it copies further entries
	refill  uint64 // PostgreSQL was set back from here
	cursor  uint64
	gap     *Gap // replaced, never changed: a Status may hold it
	ahead   *Gap // likewise
	aheadAt time.Time

	gapNoted time.Time // when PostgreSQL took the note of gap; zero: not yet
}

func (s *stats) init(pool *pgxpool.Pool) {
	s.set = metrics.NewSet()
	s.rows = s.set.NewCounter("headcount_postgres_rows_flushed_total")
	s.flushes = s.set.NewCounter("headcount_postgres_flushes_total")
	s.errors = s.set.NewCounter("headcount_postgres_errors_total")
	s.fenced = s.set.NewCounter("headcount_postgres_fenced_total")
	s.quarantined = s.set.NewCounter("headcount_postgres_quarantined_rows_total")
	s.gaps = s.set.NewCounter("headcount_postgres_gaps_total")
	s.refills = s.set.NewCounter("headcount_postgres_refills_total")
	s.setBacks = s.set.NewCounter("headcount_postgres_cluster_set_back_total")
	s.retired = s.set.NewCounter("headcount_postgres_retention_rows_deleted_total")
	s.acks = s.set.NewCounter("headcount_postgres_acks_total")
	s.ackErrors = s.set.NewCounter("headcount_postgres_ack_errors_total")
	s.took = s.set.NewFloatCounter("headcount_postgres_flush_seconds_total")
	s.routes = make(map[writer.Route]*metrics.Counter)
	for _, route := range writer.Routes {
		s.routes[route] = s.set.NewCounter(fmt.Sprintf("headcount_postgres_routes_total{route=%q}", route))
	}
	s.streams = make(map[Stream]*streamState)
	s.set.NewGauge("headcount_postgres_reachable", func() float64 {
		s.Lock()
		defer s.Unlock()
		if s.isReachable() {
			return 1
		}
		return 0
	})
	s.set.NewGauge("headcount_postgres_last_flush_timestamp_seconds", func() float64 {
		s.Lock()
		defer s.Unlock()
		if s.lastFlush.IsZero() {
			return 0
		}
		return float64(s.lastFlush.UnixMilli()) / 1e3
	})
	s.set.NewGauge("headcount_postgres_connections", func() float64 { return float64(pool.Stat().TotalConns()) })
	s.set.NewGauge("headcount_postgres_connections_max", func() float64 { return float64(pool.Stat().MaxConns()) })
}

// stream returns the state of a stream; the caller holds the lock.
func (s *stats) stream(st Stream) *streamState {
	state, ok := s.streams[st]
	if !ok {
		state = &streamState{}
		s.streams[st] = state
		s.set.GetOrCreateGauge(fmt.Sprintf("headcount_postgres_cursor{shard=\"%d\"}", st.Shard), func() float64 {
			s.Lock()
			defer s.Unlock()
			return float64(state.cursor)
		})
	}
	return state
}

// run records that a run of the stream begins (1) or ends (-1).
func (s *stats) run(st Stream, change int) {
	s.Lock()
	defer s.Unlock()
	state := s.stream(st)
	state.runs += change
	s.runs.Add(int64(change))
	if state.runs == 0 {
		state.failure, state.refill = "", 0 // whoever leads the shard now knows better
	}
}

// works records that PostgreSQL takes the stream's outbox.
func (s *stats) works(st Stream) {
	s.Lock()
	defer s.Unlock()
	s.stream(st).failure = ""
}

// waits records what holds the stream up although nothing has failed; "" when that is over.
func (s *stats) waits(st Stream, reason string) {
	s.Lock()
	defer s.Unlock()
	s.stream(st).wait = reason
}

// refill records that PostgreSQL gets the entries up to an index again.
func (s *stats) refill(st Stream, to uint64) {
	s.refills.Inc()
	s.Lock()
	defer s.Unlock()
	s.stream(st).refill = to
}

// isReachable reports whether PostgreSQL answers. It is true while this node copies no stream,
// since nothing is asked of PostgreSQL then. The caller holds the lock.
func (s *stats) isReachable() bool { return s.reachable || s.running() == 0 }

func (s *stats) running() int { return int(s.runs.Load()) }

func (s *stats) tookRoute(route writer.Route) { s.routes[route].Inc() }

// reached records an answer from PostgreSQL that said where the cursor is.
func (s *stats) reached(st Stream, cursor uint64) {
	s.Lock()
	defer s.Unlock()
	s.reachable = true
	s.stream(st).cursor = cursor
}

func (s *stats) flushed(st Stream, index uint64, rows, refused int) {
	s.rows.Add(max(0, rows-refused))
	s.flushes.Inc()
	s.quarantined.Add(refused)
	s.Lock()
	defer s.Unlock()
	s.reachable = true
	s.lastFlush = time.Now()
	s.stream(st).cursor = index
}

func (s *stats) gap(st Stream, gap Gap) {
	s.gaps.Inc()
	s.Lock()
	defer s.Unlock()
	state := s.stream(st)
	state.gap, state.gapNoted = state.gap.with(gap), time.Time{}
}

func (s *stats) gapNoted(st Stream) {
	s.Lock()
	defer s.Unlock()
	s.stream(st).gapNoted = time.Now()
}

// closeGaps forgets the gaps that were noted before a reading began, and that the reading has not found.
func (s *stats) closeGaps(began time.Time, openShards []int) {
	s.Lock()
	defer s.Unlock()
	for st, state := range s.streams {
		if !state.gapNoted.IsZero() && state.gapNoted.Before(began) && !slices.Contains(openShards, int(st.Shard)) {
			state.gap = nil
		}
	}
}

func (s *stats) ahead(st Stream, ahead Gap) {
	s.setBacks.Inc()
	s.Lock()
	defer s.Unlock()
	state := s.stream(st)
	state.ahead, state.aheadAt = state.ahead.with(ahead), time.Now()
}

// with returns a gap that covers both; g may be nil.
func (g *Gap) with(other Gap) *Gap {
	if g != nil {
		other = Gap{From: min(g.From, other.From), To: max(g.To, other.To)}
	}
	return &other
}
