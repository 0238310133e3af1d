package pgsink

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/internal/metric"
	"headcount/pgsink/internal/writer"
)

// stats is what a Sink reports of itself: metrics, which need no lock, and under the lock
// what [Status] adds to them.
type stats struct {
	rows        atomic.Uint64
	flushes     atomic.Uint64
	errors      atomic.Uint64
	fenced      atomic.Uint64
	quarantined atomic.Uint64
	gaps        atomic.Uint64
	refills     atomic.Uint64
	setBacks    atomic.Uint64
	retired     atomic.Uint64
	acks        atomic.Uint64
	ackErrors   atomic.Uint64
	routes      map[writer.Route]*atomic.Uint64
	took        atomic.Int64 // nanoseconds spent in flushes; divided by flushes: their duration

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

func (s *stats) init() {
	s.routes = make(map[writer.Route]*atomic.Uint64)
	for _, route := range writer.Routes {
		s.routes[route] = new(atomic.Uint64)
	}
	s.streams = make(map[Stream]*streamState)
}

// Collect sends the metrics headcount_postgres_*.
func (s *Sink) Collect(ch chan<- prometheus.Metric) {
	metric.PostgresRowsFlushed.Send(ch, float64(s.stats.rows.Load()))
	metric.PostgresFlushes.Send(ch, float64(s.stats.flushes.Load()))
	metric.PostgresErrors.Send(ch, float64(s.stats.errors.Load()))
	metric.PostgresFenced.Send(ch, float64(s.stats.fenced.Load()))
	metric.PostgresQuarantinedRows.Send(ch, float64(s.stats.quarantined.Load()))
	metric.PostgresGaps.Send(ch, float64(s.stats.gaps.Load()))
	metric.PostgresRefills.Send(ch, float64(s.stats.refills.Load()))
	metric.PostgresClusterSetBack.Send(ch, float64(s.stats.setBacks.Load()))
	metric.PostgresRetentionRowsDeleted.Send(ch, float64(s.stats.retired.Load()))
	metric.PostgresAcks.Send(ch, float64(s.stats.acks.Load()))
	metric.PostgresAckErrors.Send(ch, float64(s.stats.ackErrors.Load()))
	metric.PostgresFlushSeconds.Send(ch, time.Duration(s.stats.took.Load()).Seconds())
	for route, taken := range s.stats.routes {
		metric.PostgresRoutes.Send(ch, float64(taken.Load()), string(route))
	}
	pool := s.db.Stat()
	metric.PostgresConnections.Send(ch, float64(pool.TotalConns()))
	metric.PostgresConnectionsMax.Send(ch, float64(pool.MaxConns()))

	status := s.Status()
	metric.PostgresReachable.Send(ch, metric.Flag(status.Reachable))
	var lastFlush float64
	if !status.LastFlush.IsZero() {
		lastFlush = float64(status.LastFlush.UnixMilli()) / 1e3
	}
	metric.PostgresLastFlushTimestampSeconds.Send(ch, lastFlush)
	for _, stream := range status.Streams {
		metric.PostgresCursor.Send(ch, float64(stream.Cursor), strconv.Itoa(int(stream.Shard)))
	}
}

// stream returns the state of a stream; the caller holds the lock.
func (s *stats) stream(st Stream) *streamState {
	state, ok := s.streams[st]
	if !ok {
		state = &streamState{}
		s.streams[st] = state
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
	s.refills.Add(1)
	s.Lock()
	defer s.Unlock()
	s.stream(st).refill = to
}

// isReachable reports whether PostgreSQL answers. It is true while this node copies no stream,
// since nothing is asked of PostgreSQL then. The caller holds the lock.
func (s *stats) isReachable() bool { return s.reachable || s.running() == 0 }

func (s *stats) running() int { return int(s.runs.Load()) }

func (s *stats) tookRoute(route writer.Route) { s.routes[route].Add(1) }

// reached records an answer from PostgreSQL that said where the cursor is.
func (s *stats) reached(st Stream, cursor uint64) {
	s.Lock()
	defer s.Unlock()
	s.reachable = true
	s.stream(st).cursor = cursor
}

func (s *stats) flushed(st Stream, index uint64, rows, refused int) {
	s.rows.Add(uint64(max(0, rows-refused)))
	s.flushes.Add(1)
	s.quarantined.Add(uint64(refused))
	s.Lock()
	defer s.Unlock()
	s.reachable = true
	s.lastFlush = time.Now()
	s.stream(st).cursor = index
}

func (s *stats) gap(st Stream, gap Gap) {
	s.gaps.Add(1)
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
	s.setBacks.Add(1)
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
