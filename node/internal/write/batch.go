package write

import (
	"context"
	"slices"
	"time"

	"headcount/fsm"
)

// callbacksPerGoroutine is how many writers one goroutine tells of their batch. A goroutine
// for each costs as much as the call; a single one makes the last writer wait.
const callbacksPerGoroutine = 64

// ShardIndex names an entry of a shard's log.
type ShardIndex struct {
	Shard uint32
	Index uint64
}

// Then is a callback that gets the result of a write: the values that [Ticket.Wait] returns.
type Then func(fsm.Status, ShardIndex, error)

// Delivery is what became of a batch that was applied.
type Delivery struct {
	Index    uint64       // of an entry that includes it
	Statuses []fsm.Status // by record
	Ended    []fsm.Ended  // by record; nil if none is an erasure, or the leader does not know

	NextRound uint64 // that the leader's [Gate] waits for; 0 unless the batch had a [Portion]
}

// batch is a number of writes that are sent together.
type batch struct {
	shard   uint32
	lane    Lane
	round   *round
	portion Portion // set before its round leaves
	records []byte
	count   int
	alone   bool // its record shares the batch with no other
	loads   bool // but records of [fsm.OpLoadSegment] may share it
	ordered bool // it is sent when all before it are settled
	began   time.Time
	due     time.Time // it fails then

	callbacks []callback    // of writers that do not wait
	done      chan struct{} // closed when what follows is set
	Delivery
	err   error          // *NotApplied or *Unknown
	moved map[int]Ticket // by position: where the writes with status [fsm.Moved] went
}

// callback is called with what became of the write at a position of its batch.
type callback struct {
	position int
	then     Then
}

// Ticket is a write's position in a batch.
type Ticket struct {
	batch    *batch
	position int
}

// Failed returns the ticket of a write that was never queued.
func Failed(err error) Ticket {
	b := &batch{done: make(chan struct{}), err: err}
	close(b.done)
	return Ticket{batch: b}
}

// Done returns a channel that is closed when [Ticket.Wait] would not block.
func (t Ticket) Done() <-chan struct{} { return t.batch.done }

// Wait returns what became of the write. The error is a *fault.NotApplied or a *fault.Unknown.
func (t Ticket) Wait() (fsm.Status, ShardIndex, error) {
	<-t.batch.done
	return t.result()
}

// result is Wait for a batch that is done.
func (t Ticket) result() (fsm.Status, ShardIndex, error) {
	b := t.batch
	if b.err != nil {
		return 0, ShardIndex{}, b.err
	}
	if b.Statuses[t.position] == fsm.Moved {
		return b.moved[t.position].result()
	}
	return b.Statuses[t.position], ShardIndex{b.shard, b.Index}, nil
}

// Ended returns what an erasure has ended, or nil if that is not known. Call it after [Ticket.Wait].
func (t Ticket) Ended() *fsm.Ended {
	b := t.batch
	if next, moved := b.moved[t.position]; moved {
		return next.Ended()
	}
	if b.Ended == nil {
		return nil
	}
	return &b.Ended[t.position]
}

// setEnded sets d.Ended from one element for each record with the status [fsm.Erased]. It ignores any other number of them.
func (d *Delivery) setEnded(ended []fsm.Ended) {
	byRecord, erasures := make([]fsm.Ended, len(d.Statuses)), 0
	for i, status := range d.Statuses {
		if status != fsm.Erased {
			continue
		}
		if erasures < len(ended) {
			byRecord[i] = ended[erasures]
		}
		erasures++
	}
	if erasures > 0 && erasures == len(ended) {
		d.Ended = byRecord
	}
}

// sendOn sends the writes whose users have moved to the shards that have them now, and waits for them.
func (b *batch) sendOn(ctx context.Context, route Route) {
	ctx, cancel := context.WithDeadline(ctx, b.due)
	defer cancel()
	var records []fsm.Record
	var positions []int
	rest := b.records
	for i, status := range b.Statuses {
		var r fsm.Record
		if r, rest, _ = fsm.NextRecord(rest); status == fsm.Moved { // this node has encoded them
			records, positions = append(records, r), append(positions, i)
		}
	}
	b.moved = make(map[int]Ticket, len(records))
	for i, t := range route.Requeue(ctx, records) {
		b.moved[positions[i]] = t
		<-t.Done()
	}
}

// finish wakes the batch's writers and begins to call those that do not wait.
func (b *batch) finish() {
	close(b.done)
	for callbacks := range slices.Chunk(b.callbacks, callbacksPerGoroutine) {
		go func() {
			for _, c := range callbacks {
				c.then(Ticket{b, c.position}.result())
			}
		}()
	}
}
