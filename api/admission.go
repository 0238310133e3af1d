package api

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"headcount/api/internal/bulk"
	"headcount/api/internal/refusal"
	"headcount/api/internal/semaphore"
	"headcount/fsm"
	"headcount/internal/access"
	"headcount/node"
)

// Work is refused before it begins, by the resource that it will use. A bulk request passes two stages:
//
//  1. Its body takes memory as it arrives: see memory.go.
//  2. Each of its chunks takes room in the node's write queue. The chunks of requests that have begun go first, so
//     overload refuses only a first chunk.
//
// So however many requests arrive, only as many run as keep the queue full. No semaphore of this file is held while the node waits
// for a client. docs/design/FAULTS.md lists all bounded resources.

// smallBodyBytes is enough for a page view with its segments, which must not wait behind an import.
const smallBodyBytes = 8 << 10

// A read that gathers a large result takes a slot until its reply is made.
const (
	slotsMax  = 16       // of each route, if there is enough memory
	slotBytes = 16 << 20 // such a result, with 100,000 memberships or segments
)

const (
	// waitMax is how long a request waits before it begins, in all. With write.timeout, it is within the timeouts of the
	// clients. It is longer than [quota.WaitMax], or each body would get its memory at the last moment, be read and inflated, and
	// then be refused.
	waitMax = 5 * time.Second
	// laterChunkWaitMax is reached only if the cluster hardly writes at all.
	laterChunkWaitMax = 2 * waitMax
)

// errOverloaded refuses a bulk request that has waited too long. Its Retry-After is no longer than the waiting requests take, so
// that the node stays busy.
var errOverloaded = &node.NotApplied{Reason: "more bulk requests arrive than this node can write, so this request was not started: repeat it", RetryAfter: 3 * time.Second}

var errStalled = &node.NotApplied{Reason: "the write queue has had no room for ten seconds", RetryAfter: time.Second}

// admission is the resources, other than memory, that requests wait for.
type admission struct {
	large, small bodyClass
	slots        []*semaphore.Semaphore // by route number: see [exchange.takeSlot]

	refusedAt atomic.Pointer[time.Time] // when a bulk request was last refused
}

// bodyClass is the bulk requests of one size.
type bodyClass struct {
	queue      *semaphore.Semaphore // bytes of the chunks that the service has
	queueBytes int                  // the size of queue
	readers    sync.Pool            // of *bulk.Reader, which keeps the memory of its largest body
}

// init leaves a quarter of the queue to single writes and erasures. The parts do not grow with the number of shards,
// because all records of a chunk may belong to one.
func (a *admission) init(o Options, routes int) {
	queueBytes := cmp.Or(o.QueueBytesMax, math.MaxInt)
	a.large.init(queueBytes / 2)
	a.small.init(queueBytes / 4)
	for range routes {
		a.slots = append(a.slots, semaphore.New(0))
	}
}

func (c *bodyClass) init(queueBytes int) {
	c.queue, c.queueBytes = semaphore.New(queueBytes), queueBytes
	c.readers.New = func() any { return new(bulk.Reader) }
}

// resize fits the slots to the memory of requests. Requests in progress keep theirs.
func (a *admission) resize(memoryBytes int) {
	for _, slots := range a.slots {
		slots.Resize(min(max(memoryBytes/2/slotBytes, 1), slotsMax))
	}
}

// classOf returns the class of a body by its declared length in bytes, which is -1 if it is not known.
func (a *admission) classOf(declared int) *bodyClass {
	if 0 <= declared && declared <= smallBodyBytes {
		return &a.small
	}
	return &a.large
}

// turn records how far a request has come through admission.
type turn struct {
	class *bodyClass
	begun bool                 // a chunk of the request has been passed to the service
	slot  *semaphore.Semaphore // of which the request holds one until its handler returns; nil: none
	// slotBy is when the request stops waiting for slots; zero: it has not asked for one.
	slotBy time.Time
}

// takeSlot takes a slot of the route for a read whose body has arrived, or refuses the request. Urgent reads go before the others.
func (x *exchange) takeSlot(urgent bool) bool {
	slots := x.server.admission.slots[x.route.number]
	take := slots.Take
	if urgent {
		take = slots.TakeFirst
	}
	if x.turn.slotBy.IsZero() {
		x.turn.slotBy = time.Now().Add(waitMax - x.memory.Waited())
	}
	if !take(1, time.Until(x.turn.slotBy)) {
		x.refuseBusy("too many such requests are being answered at once: try again, or ask another node")
		return false
	}
	x.turn.slot = slots
	return true
}

// takeFreeSlot takes a slot of the route if that needs no waiting.
func (x *exchange) takeFreeSlot() bool {
	if slots := x.server.admission.slots[x.route.number]; slots.Take(1, 0) {
		x.turn.slot = slots
	}
	return x.turn.slot != nil
}

func (x *exchange) releaseSlot() {
	if x.turn.slot != nil {
		x.turn.slot.Release(1)
		x.turn.slot = nil
	}
}

// takeQueue waits for room for a chunk, and returns how much it has taken.
func (x *exchange) takeQueue(chunk []fsm.Record) (taken int, err error) {
	for i := range chunk {
		taken += bulk.QueuedBytes(&chunk[i])
	}
	switch queue := x.turn.class.queue; {
	case x.turn.begun && !queue.TakeFirst(taken, laterChunkWaitMax):
		return 0, errStalled
	case !x.turn.begun && !queue.Take(taken, waitMax-x.memory.Waited()):
		x.overloaded = true
		return 0, errOverloaded
	}
	x.turn.begun = true
	return taken, nil
}

// noteRefusal counts a request that the node had no capacity for.
func (x *exchange) noteRefusal() {
	s, evicted := x.server, x.memory.Evicted()
	if !x.overloaded && !evicted && !x.memory.Refused() {
		return
	}
	s.refusals.Add(refusal.Sender{Route: x.route.name(), Token: cmp.Or(x.who, access.Anybody).Name})
	if x.route == s.routes.write && !evicted {
		s.admission.refusedAt.Store(new(time.Now()))
	}
}

// LastingRefusals returns the requests that the node has refused for lack of capacity, if that has been going on for a while.
func (s *Server) LastingRefusals() (run refusal.Run, ok bool) { return s.refusals.Lasting() }

// LastOverload returns when a bulk request last got 503 because it had waited too long, or the zero time.
func (s *Server) LastOverload() time.Time {
	if at := s.admission.refusedAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// waiting counts the requests that wait for memory or for the queue.
func (s *Server) waiting() int {
	return s.memory.Use().Waiting + s.admission.large.queue.Use().Waiting + s.admission.small.queue.Use().Waiting
}
