package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/metric"
)

const (
	// batchBytesMax bounds the records of one batch. Several batches share a log entry of at
	// most entryBytesMax.
	batchBytesMax = 128 << 10

	// callbacksPerGoroutine is how many writers one goroutine tells of their batch. A goroutine
	// for each costs as much as the call; a single one makes the last writer wait.
	callbacksPerGoroutine = 64
)

// batcher collects the writes that arrive at this node for one shard, and has them sent to the
// shard's leader in batches.
//
// A write is added to the last batch of the queue. While a batch is in flight the next one
// fills, and for a moment after that ([rounds]). So batches are large under load, and a
// write on an idle node is sent at once. A full batch does not wait for the one in flight.
type batcher struct {
	shard    uint32
	shards   func() int    // that this node's writes spread over
	timeout  time.Duration // from a batch's first write until it fails
	bytesMax int           // of all that is queued
	rounds   *rounds       // of the node
	wake     wakeup        // of a sender
	sendOn   func(*batch)  // sets moved, and waits for those tickets
	sizes    metric.Sizes  // of the batches that were sent

	mu struct {
		sync.Mutex
		queue    []*batch // the last one fills
		bytes    int
		inFlight int
		closed   bool
	}
}

// batch is a number of writes that are sent together.
type batch struct {
	shard   uint32
	round   *round
	records []byte
	count   int
	alone   bool      // its record takes no others beside it
	ordered bool      // it is sent when all before it are settled
	due     time.Time // it fails then

	callbacks []callback    // of writers that do not wait
	done      chan struct{} // closed when what follows is set
	delivery
	err   error          // *NotApplied or *Unknown
	moved map[int]ticket // by position: where the writes with status [fsm.Moved] went
}

// delivery is what became of a batch that was applied.
type delivery struct {
	index    uint64
	statuses []fsm.Status
}

// callback is called with what became of the write at a position of its batch.
type callback struct {
	position int
	then     Then
}

// ticket is a write's position in a batch.
type ticket struct {
	batch    *batch
	position int
}

// result returns what became of the write. The batch must be done.
func (t ticket) result() (fsm.Status, ShardIndex, error) {
	b := t.batch
	if b.err != nil {
		return 0, ShardIndex{}, b.err
	}
	if b.statuses[t.position] == fsm.Moved {
		return b.moved[t.position].result()
	}
	return b.statuses[t.position], ShardIndex{b.shard, b.index}, nil
}

// add queues a write. If then is not nil, it is called when the batch is done, unless add
// returns an error. If ordered, the write is applied after those that were added before it.
func (q *batcher) add(r fsm.Record, then Then, ordered bool) (ticket, error) {
	size := recordSize(r)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.closed {
		return ticket{}, stopping()
	}
	if q.mu.bytes+size > q.bytesMax {
		return ticket{}, &NotApplied{Reason: fmt.Sprintf("more writes wait for shard %d than this node may hold (write.queue_bytes_max)", q.shard), RetryAfter: time.Second}
	}
	b := q.filling(size, r.Op.IsWholeSegment())
	b.ordered = b.ordered || ordered
	t := ticket{b, b.count}
	if then != nil {
		b.callbacks = append(b.callbacks, callback{b.count, then})
	}
	before := len(b.records)
	b.records = fsm.AppendRecord(b.records, r)
	b.count++
	q.mu.bytes += len(b.records) - before
	q.rounds.added(b.count == 1)
	if b.count == 1 && q.ready() { // the batch before it is full
		q.wake.notify()
	}
	return t, nil
}

// recordSize is at least the size of the record's encoding.
func recordSize(r fsm.Record) int { return 24 + len(r.ID) + len(r.Segment) + len(r.With) }

func stopping() error {
	return &NotApplied{Reason: "this node is stopping", RetryAfter: time.Second}
}

// filling returns the batch that takes a record of this size, or takes it alone. The caller holds mu.
func (q *batcher) filling(size int, alone bool) *batch {
	if n := len(q.mu.queue); n > 0 && !alone && !q.mu.queue[n-1].alone && len(q.mu.queue[n-1].records)+size <= batchBytesMax {
		return q.mu.queue[n-1]
	}
	b := &batch{shard: q.shard, round: q.rounds.join(q.wake, q.shards()), alone: alone, due: time.Now().Add(q.timeout), done: make(chan struct{})}
	q.mu.queue = append(q.mu.queue, b)
	return b
}

// ready reports whether the first batch may be sent now. The caller holds mu.
func (q *batcher) ready() bool {
	if len(q.mu.queue) > 1 { // the first one takes no more
		return q.mu.inFlight == 0 || !q.mu.queue[0].ordered
	}
	return len(q.mu.queue) == 1 && q.mu.inFlight == 0 && q.mu.queue[0].round.left.Load()
}

// take returns the first batch if it may be sent, or nil.
func (q *batcher) take() *batch {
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
	q.sizes.Observe(b.count)
	if q.ready() {
		q.wake.notify()
	}
	return b
}

// settle finishes a batch that was in flight.
func (q *batcher) settle(b *batch) {
	q.rounds.settled(b) // first: writes that are sent on need the next round
	if slices.Contains(b.statuses, fsm.Moved) {
		q.sendOn(b) // while it counts as in flight, so that ordered batches stay behind it
	}
	q.mu.Lock()
	q.mu.inFlight--
	q.mu.Unlock()
	b.finish()
}

// finish wakes the batch's writers and begins to call those that do not wait.
func (b *batch) finish() {
	close(b.done)
	for callbacks := range slices.Chunk(b.callbacks, callbacksPerGoroutine) {
		go func() {
			for _, c := range callbacks {
				c.then(ticket{b, c.position}.result())
			}
		}()
	}
}

func (q *batcher) queuedBytes() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.bytes
}

// run sends batches until ctx ends, then fails what is queued.
func (q *batcher) run(ctx context.Context, senders []*sender) {
	var sending sync.WaitGroup
	for _, s := range senders {
		sending.Go(func() { s.run(ctx, q) })
	}
	sending.Wait()
	q.close()
}

func (q *batcher) close() {
	q.mu.Lock()
	q.mu.closed = true
	queue := q.mu.queue
	q.mu.queue = nil
	q.mu.Unlock()
	for _, b := range queue {
		b.err = stopping()
		q.rounds.settled(b)
		b.finish()
	}
}
