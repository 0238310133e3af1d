package write

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/metric"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
)

const (
	// batchBytesMax bounds the records of one batch. Several batches share a log entry of at
	// most entryBytesMax.
	batchBytesMax = 128 << 10
)

// Batcher collects the writes that arrive at this node for one shard, and has them sent to the
// shard's leader in batches.
//
// A write is added to the last batch of its [Lane]. While a batch is in flight the next one
// fills, and for a moment after that ([Rounds]). So batches are large under load, and a
// write on an idle node is sent at once. A full batch does not wait for the one in flight.
type Batcher struct {
	BatcherOptions
	Sizes metric.Sizes        // of the batches that were sent
	wake  ByLane[wait.Wakeup] // of a sender

	mu struct {
		sync.Mutex
		queues      ByLane[batchQueue]
		bytes       int
		sentBytes   int64
		closed      bool
		lastRemoval uint64
	}
}

// batchQueue is the batches of one lane.
type batchQueue struct {
	waiting  []*batch // the last one fills
	inFlight int
	lastSize int // of the records of the last batch that was sent
}

// BatcherOptions are what a [Batcher] is given.
type BatcherOptions struct {
	Shard    uint32
	Route    Route
	Rounds   *ByLane[Rounds] // shared by all shards of the node
	Shards   func() int      // how many the node's writes spread over
	Timely   Timely          // nil: the node always counts as timely
	Timeout  time.Duration   // from a batch's first write until it fails
	BytesMax int             // of all that is queued
}

// NewBatcher returns a Batcher that queues writes, and sends them once [Batcher.Run] runs.
func NewBatcher(o BatcherOptions) *Batcher {
	return &Batcher{BatcherOptions: o, wake: ByLane[wait.Wakeup]{wait.NewWakeup(), wait.NewWakeup()}}
}

// Add queues a write. If then is not nil, it is called when the batch is done, unless Add
// returns an error. If ordered, the write is applied after those that were added to its lane before it.
// Ordered records of [fsm.OpLoadSegment] share a batch.
func (q *Batcher) Add(lane Lane, r fsm.Record, then Then, ordered bool) (Ticket, error) {
	size := recordSize(r)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.closed {
		return Ticket{}, stopping()
	}
	if q.mu.bytes+size > q.BytesMax {
		return Ticket{}, &fault.NotApplied{Reason: fmt.Sprintf("more writes wait for shard %d than this node may hold (write.queue_bytes_max)", q.Shard), RetryAfter: time.Second}
	}
	b := q.filling(lane, size, r.Op.IsWholeSegment(), ordered && r.Op == fsm.OpLoadSegment)
	b.ordered = b.ordered || ordered
	t := Ticket{b, b.count}
	if then != nil {
		b.callbacks = append(b.callbacks, callback{b.count, then})
	}
	before := len(b.records)
	b.records = fsm.AppendRecord(b.records, r)
	b.count++
	q.mu.bytes += len(b.records) - before
	q.Rounds[lane].added(b.count == 1)
	if b.count == 1 && q.ready(lane) { // it goes ahead, or the batch before it is full
		q.wake[lane].Notify()
	}
	return t, nil
}

// recordSize is at least the size of the record's encoding.
func recordSize(r fsm.Record) int { return 40 + len(r.ID) + len(r.Segment) + len(r.With) }

func stopping() error {
	return &fault.NotApplied{Reason: "this node is stopping", RetryAfter: time.Second}
}

// filling returns the batch that takes a record of this size, or takes it alone, or among other loads. The caller holds mu.
func (q *Batcher) filling(lane Lane, size int, alone, loads bool) *batch {
	l := &q.mu.queues[lane]
	if n := len(l.waiting); n > 0 && (!alone && !l.waiting[n-1].alone || loads && l.waiting[n-1].loads) && len(l.waiting[n-1].records)+size <= batchBytesMax {
		return l.waiting[n-1]
	}
	now := time.Now()
	b := &batch{shard: q.Shard, lane: lane, alone: alone, loads: loads, began: now, due: now.Add(q.Timeout), done: make(chan struct{})}
	if lane == Bulk && !alone {
		b.records = make([]byte, 0, min(l.lastSize+l.lastSize/4, batchBytesMax)) // growing costs as much as encoding
	}
	q.Rounds[lane].join(q, b)
	l.waiting = append(l.waiting, b)
	return b
}

// ready reports whether a lane's first batch may be sent now. The caller holds mu.
func (q *Batcher) ready(lane Lane) bool {
	switch l := &q.mu.queues[lane]; {
	case len(l.waiting) == 0:
		return false
	case len(l.waiting) > 1, lane == Small && q.goAhead(): // the first one takes no more, or waits for no more
		return l.inFlight == 0 || !l.waiting[0].ordered
	default:
		return l.inFlight == 0 && l.waiting[0].round.left.Load()
	}
}

// goAhead reports whether small writes leave at once: see [fewWrites]. The caller holds mu.
func (q *Batcher) goAhead() bool {
	bulk := &q.mu.queues[Bulk]
	return bulk.inFlight+len(bulk.waiting) > 0 && q.Rounds[Small].open.Load() <= fewWrites
}

// take returns a lane's first batch if it may be sent, or nil.
func (q *Batcher) take(lane Lane) *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := &q.mu.queues[lane]
	if !q.ready(lane) {
		return nil
	}
	b := l.waiting[0]
	l.waiting[0] = nil
	l.waiting = l.waiting[1:]
	q.mu.bytes -= len(b.records)
	q.mu.sentBytes += int64(len(b.records))
	l.inFlight++
	l.lastSize = len(b.records)
	q.Sizes.Observe(b.count)
	if q.ready(lane) {
		q.wake[lane].Notify()
	}
	return b
}

// settle finishes a batch that was in flight.
func (q *Batcher) settle(ctx context.Context, b *batch) {
	q.Rounds[b.lane].settled(b) // first: writes that are sent on need the next round
	if slices.Contains(b.Statuses, fsm.Moved) {
		b.sendOn(ctx, q.Route) // while it counts as in flight, so that ordered batches stay behind it
	}
	removes := slices.Contains(b.Statuses, fsm.Deleted) || slices.Contains(b.Statuses, fsm.Erased)
	q.mu.Lock()
	q.mu.queues[b.lane].inFlight--
	if removes {
		q.mu.lastRemoval = max(q.mu.lastRemoval, b.Index)
	}
	q.mu.Unlock()
	b.finish()
}

// LastRemoval returns an index that includes every removal and erasure that this Batcher has acknowledged.
func (q *Batcher) LastRemoval() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.lastRemoval
}

// QueuedBytes returns the size of the records that wait to be sent.
func (q *Batcher) QueuedBytes() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.bytes
}

// SentBytes returns the size of all records that have left the queue.
func (q *Batcher) SentBytes() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.sentBytes
}

// Run sends batches until ctx ends, and then fails the queued writes. instance and epoch identify this start of this node:
// no other start may use the same pair.
func (q *Batcher) Run(ctx context.Context, instance string, epoch uint64) {
	var sending sync.WaitGroup
	for lane := range lanes {
		for i := range lane.senders() {
			s := &sender{origin: lane.origin(instance, i), epoch: epoch, route: q.Route, timely: q.Timely}
			sending.Go(func() { s.run(ctx, q, lane) })
		}
	}
	sending.Wait()
	q.close()
}

func (q *Batcher) close() {
	q.mu.Lock()
	q.mu.closed = true
	queue := slices.Concat(q.mu.queues[Small].waiting, q.mu.queues[Bulk].waiting)
	clear(q.mu.queues[:])
	q.mu.Unlock()
	for _, b := range queue {
		b.err = stopping()
		q.Rounds[b.lane].settled(b)
		b.finish()
	}
}
