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
// A write is added to the last batch of the queue. While a batch is in flight the next one
// fills, and for a moment after that ([Rounds]). So batches are large under load, and a
// write on an idle node is sent at once. A full batch does not wait for the one in flight.
type Batcher struct {
	BatcherOptions
	Sizes metric.Sizes // of the batches that were sent
	wake  wait.Wakeup  // of a sender

	mu struct {
		sync.Mutex
		queue    []*batch // the last one fills
		bytes    int
		inFlight int
		closed   bool
	}
}

// BatcherOptions are what a [Batcher] is given.
type BatcherOptions struct {
	Shard    uint32
	Route    Route
	Rounds   *Rounds       // shared by all shards of the node
	Shards   func() int    // how many the node's writes spread over
	Timeout  time.Duration // from a batch's first write until it fails
	BytesMax int           // of all that is queued
}

// NewBatcher returns a Batcher that queues writes, and sends them once [Batcher.Run] runs.
func NewBatcher(o BatcherOptions) *Batcher {
	return &Batcher{BatcherOptions: o, wake: wait.NewWakeup()}
}

// Add queues a write. If then is not nil, it is called when the batch is done, unless Add
// returns an error. If ordered, the write is applied after those that were added before it.
func (q *Batcher) Add(r fsm.Record, then Then, ordered bool) (Ticket, error) {
	size := recordSize(r)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.closed {
		return Ticket{}, stopping()
	}
	if q.mu.bytes+size > q.BytesMax {
		return Ticket{}, &fault.NotApplied{Reason: fmt.Sprintf("more writes wait for shard %d than this node may hold (write.queue_bytes_max)", q.Shard), RetryAfter: time.Second}
	}
	b := q.filling(size, r.Op.IsWholeSegment())
	b.ordered = b.ordered || ordered
	t := Ticket{b, b.count}
	if then != nil {
		b.callbacks = append(b.callbacks, callback{b.count, then})
	}
	before := len(b.records)
	b.records = fsm.AppendRecord(b.records, r)
	b.count++
	q.mu.bytes += len(b.records) - before
	q.Rounds.added(b.count == 1)
	if b.count == 1 && q.ready() { // the batch before it is full
		q.wake.Notify()
	}
	return t, nil
}

// recordSize is at least the size of the record's encoding.
func recordSize(r fsm.Record) int { return 24 + len(r.ID) + len(r.Segment) + len(r.With) }

func stopping() error {
	return &fault.NotApplied{Reason: "this node is stopping", RetryAfter: time.Second}
}

// filling returns the batch that takes a record of this size, or takes it alone. The caller holds mu.
func (q *Batcher) filling(size int, alone bool) *batch {
	if n := len(q.mu.queue); n > 0 && !alone && !q.mu.queue[n-1].alone && len(q.mu.queue[n-1].records)+size <= batchBytesMax {
		return q.mu.queue[n-1]
	}
	b := &batch{shard: q.Shard, alone: alone, due: time.Now().Add(q.Timeout), done: make(chan struct{})}
	q.Rounds.join(q, b)
	q.mu.queue = append(q.mu.queue, b)
	return b
}

// ready reports whether the first batch may be sent now. The caller holds mu.
func (q *Batcher) ready() bool {
	if len(q.mu.queue) > 1 { // the first one takes no more
		return q.mu.inFlight == 0 || !q.mu.queue[0].ordered
	}
	return len(q.mu.queue) == 1 && q.mu.inFlight == 0 && q.mu.queue[0].round.left.Load()
}

// take returns the first batch if it may be sent, or nil.
func (q *Batcher) take() *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.ready() {
		return nil
	}
	b := q.mu.queue[0]
	q.mu.queue[0] = nil
	q.mu.queue = q.mu.queue[1:]
	q.mu.bytes -= len(b.records)
	q.mu.inFlight++
	q.Sizes.Observe(b.count)
	if q.ready() {
		q.wake.Notify()
	}
	return b
}

// settle finishes a batch that was in flight.
func (q *Batcher) settle(ctx context.Context, b *batch) {
	q.Rounds.settled(b) // first: writes that are sent on need the next round
	if slices.Contains(b.Statuses, fsm.Moved) {
		b.sendOn(ctx, q.Route) // while it counts as in flight, so that ordered batches stay behind it
	}
	q.mu.Lock()
	q.mu.inFlight--
	q.mu.Unlock()
	b.finish()
}

// QueuedBytes returns the size of the records that wait to be sent.
func (q *Batcher) QueuedBytes() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.bytes
}

// Run sends batches until ctx ends, and then fails what is queued. instance and epoch name this start of this node:
// no other may use the same pair.
func (q *Batcher) Run(ctx context.Context, instance string, epoch uint64) {
	var sending sync.WaitGroup
	for i := range sendersPerShard {
		s := &sender{origin: fmt.Sprintf("%s/%d", instance, i), epoch: epoch, route: q.Route}
		sending.Go(func() { s.run(ctx, q) })
	}
	sending.Wait()
	q.close()
}

func (q *Batcher) close() {
	q.mu.Lock()
	q.mu.closed = true
	queue := q.mu.queue
	q.mu.queue = nil
	q.mu.Unlock()
	for _, b := range queue {
		b.err = stopping()
		q.Rounds.settled(b)
		b.finish()
	}
}
