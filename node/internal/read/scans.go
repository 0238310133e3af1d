package read

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/fsm"
	"headcount/internal/metric"
	"headcount/node/internal/fault"
	"headcount/transport"
)

const (
	// heavyReadsMax is how many heavy reads of its clients a node has under way, before it admits only quick ones.
	// Each may hold a count for every segment.
	heavyReadsMax = 32
	// heavyPeerReadsMax is the corresponding limit for the requests of other nodes: as many as one node sends. It is well
	// below the number of requests that the peer port handles at once, which forwarded writes need too.
	heavyPeerReadsMax = heavyReadsMax + fanOutMax
	// heavyTimeout bounds one heavy read, with its waiting.
	heavyTimeout = 30 * time.Second
	// heavyRetryAfter is when the queue may have room again.
	heavyRetryAfter = time.Second
)

// ScanQueue bounds the heavy reads, overlaps and audiences, which scan the users of every shard.
//
// A read is admitted once, or refused. It then takes a place for each of this node's replicas that it scans, in the
// order of arrival. It holds none while it waits for another node, so nodes that ask each other cannot deadlock. Quick
// scans have places of their own, so that they do not wait for those of whole shards.
type ScanQueue struct {
	places  chan struct{} // holds one element for each scan that runs
	quick   chan struct{} // the same, for the quick ones
	waiting atomic.Int64  // for a place
	waited  atomic.Int64  // nanoseconds, by all together

	clients, peers      admission
	overlaps, audiences heavyStats
}

// heavyStats counts the heavy reads of one kind.
type heavyStats struct {
	underWay atomic.Int64
	ended    [heavyOutcomes]atomic.Uint64
}

// newScanQueue returns a queue that leaves half of so many processors to writes.
func newScanQueue(processors int) *ScanQueue {
	places := max(1, processors/2)
	return &ScanQueue{
		places: make(chan struct{}, places), quick: make(chan struct{}, places),
		clients: newAdmission(heavyReadsMax), peers: newAdmission(heavyPeerReadsMax),
	}
}

// end counts a read that has ended with err, and returns what its client is told.
func (s *heavyStats) end(err error) error {
	outcome, err := judgeHeavy(err)
	s.ended[outcome].Add(1)
	return err
}

// handler admits the requests of other nodes.
func (q *ScanQueue) handler(stats *heavyStats, answer transport.Handler) transport.Handler {
	return func(ctx context.Context, payload []byte) (reply []byte, err error) {
		err = q.peers.admit(ctx, stats, func(ctx context.Context) (err error) {
			reply, err = answer(ctx, payload)
			return err
		})
		return reply, err
	}
}

// Enter waits for a place, until ctx ends. Unless it fails, the caller must call leave.
func (q *ScanQueue) Enter(ctx context.Context, quick bool) (leave func(), _ error) {
	places := q.places
	if quick {
		places = q.quick
	} else if refusal, ok := ctx.Value(reserveKey{}).(queueFull); ok {
		return nil, refusal
	}
	began := time.Now()
	q.waiting.Add(1)
	defer func() {
		q.waiting.Add(-1)
		q.waited.Add(int64(time.Since(began)))
	}()
	select {
	case places <- struct{}{}:
		return func() { <-places }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// heavyRead is [fresh] for a client's heavy read. The context of read also ends when the node stops.
func heavyRead[T any](ctx context.Context, rd *Reader, stats *heavyStats, r Freshness, read func(context.Context, *core, floor) (T, error)) (result T, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(rd.ctx, cancel)()
	least, err := rd.await(r)
	if err != nil {
		return result, err
	}
	err = rd.Scans.clients.admit(ctx, stats, func(ctx context.Context) (err error) {
		result, err = outOfFlux(ctx, rd, func() (none T, _ error) {
			if err := ctx.Err(); err != nil {
				return none, err
			}
			return read(ctx, rd.core(), least)
		})
		return err
	})
	return result, err
}

// heavyOutcome is how a heavy read ended.
type heavyOutcome int

const (
	heavyDone      heavyOutcome = iota
	heavyFull                   // it was not admitted
	heavyDisturbed              // too much was written meanwhile, or a shard did not answer or was busy
	heavyTimedOut
	heavyGivenUp // the client has gone, or this node stops
	heavyFailed  // a bug

	heavyOutcomes // how many there are
)

var heavyOutcomeNames = [heavyOutcomes]string{"done", "full", "disturbed", "timeout", "given-up", "failed"}

// judgeHeavy returns the outcome of a read that ended with err, and what its client is told.
func judgeHeavy(err error) (heavyOutcome, error) {
	switch {
	case err == nil:
		return heavyDone, nil
	case errors.As(err, new(queueFull)):
		return heavyFull, busyf("%v: send fewer such reads at once, or ask another node", err)
	case errors.As(err, new(*fault.Behind)), errors.As(err, new(*fault.Busy)):
		return heavyDisturbed, err
	case errors.Is(err, fsm.ErrOverlapBusy):
		return heavyDisturbed, busyf("%v: try again, or ask another node", err)
	case errors.Is(err, context.DeadlineExceeded):
		return heavyTimedOut, busyf("the users were not counted within %v: ask for fewer or smaller segments, or try again when the node is less busy", heavyTimeout)
	case errors.Is(err, context.Canceled):
		return heavyGivenUp, busyf("the count was canceled, because the client has disconnected or this node is stopping: try again, or ask another node")
	default:
		return heavyFailed, err
	}
}

func busyf(format string, args ...any) error {
	return &fault.Busy{Reason: fmt.Sprintf(format, args...), RetryAfter: heavyRetryAfter}
}

// Collect sends the queue's metrics.
func (q *ScanQueue) Collect(ch chan<- prometheus.Metric) {
	q.overlaps.collect(ch, metric.OverlapsInProgress, metric.Overlaps)
	q.audiences.collect(ch, metric.AudiencesInProgress, metric.Audiences)
	metric.ScansRunning.Send(ch, float64(len(q.places)+len(q.quick)))
	metric.ScansWaiting.Send(ch, float64(q.waiting.Load()))
	metric.ScansWaitSeconds.Send(ch, time.Duration(q.waited.Load()).Seconds())
}

func (s *heavyStats) collect(ch chan<- prometheus.Metric, underWay, ended metric.Value) {
	underWay.Send(ch, float64(s.underWay.Load()))
	for outcome, name := range heavyOutcomeNames {
		ended.Send(ch, float64(s.ended[outcome].Load()), name)
	}
}
