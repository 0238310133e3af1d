// Package order remembers, for a while, the highest order value that has arrived for each membership.
//
// The values lie in 1,024 parts, by the first bits of the user's position. So a split hands whole parts over, and
// growing or sweeping moves a thousandth of the values at a time.
//
// The store has a clock of its own, which follows the log's time but makes no leap. The time in which a shard is down
// does thus not count: its senders have yet to repeat what they could not deliver.
//
// Everything is replicated except where a value lies in its part. Expired values are replicated too, until
// their part is swept.
//
// The caller serializes all use of a [Store], except for reading a [View].
package order

import (
	"encoding/binary"
	"sync/atomic"

	"headcount/fsm/internal/prefetch"
)

const (
	partBits = 10
	parts    = 1 << partBits

	leapMax       = 10 // seconds by which one entry moves the clock
	sweepsPerPass = 32 // parts that one entry looks at
	sweepsPerLife = 8  // of a value: so at most a ninth of those in memory are over
)

// Key names a membership by 73 bits, like the key of a user.
type Key struct {
	Position uint64 // of the user
	Hash     uint64 // keyed, of the user and the title
}

// Value is what a record says about its place in the order.
type Value struct {
	Order   uint64
	Removal bool
}

// Before reports whether v is ordered before w, so that w wins. If their order values are equal, a removal wins.
func (v Value) Before(w Value) bool {
	return v.Order < w.Order || v.Order == w.Order && !v.Removal && w.Removal
}

// header is what a store has beside its values. Snapshots store it in the same layout.
type header struct {
	Followed    int64  // the log's time, in Unix seconds
	Clock       uint32 // seconds
	Window      uint32 // seconds for which a value is remembered
	MarkedUntil uint32 // by the clock: see [Store.Mark]
	Next        uint32 // the part that the sweep looks at
}

// Totals are the number and memory of all values, including those that have expired and are not swept yet.
type Totals struct {
	Values, Bytes int64
	sum           uint64 // of their digests
}

func (t *Totals) add(other Totals, sign int64) {
	t.Values, t.Bytes, t.sum = t.Values+sign*other.Values, t.Bytes+sign*other.Bytes, t.sum+uint64(sign)*other.sum
}

// Store is the values of one shard.
type Store struct {
	header header
	totals Totals
	parts  [parts]*part  // nil: it has had no value
	kept   *atomic.Int64 // values in its views, and in those of the store that it was split from
}

// New returns an empty store at a time of the log.
func New(now int64) *Store { return &Store{header: header{Followed: now}, kept: new(atomic.Int64)} }

// Totals returns the totals of the store. A nil store has zero totals.
func (s *Store) Totals() Totals {
	if s == nil {
		return Totals{}
	}
	return s.totals
}

// Digest returns the encoded header and the sum of the values' digests. Both are equal in equal stores.
func (s *Store) Digest() (header []byte, sum uint64) {
	header, _ = binary.Append(nil, binary.LittleEndian, s.header) // it has a fixed size
	return header, s.totals.sum
}

// SetWindow sets for how many seconds the store remembers the values that are put from now on.
func (s *Store) SetWindow(seconds uint32) { s.header.Window = seconds }

func partOf(k Key) uint64 { return k.Position >> (64 - partBits) }

// Prefetch brings the place of a key into the processor's cache.
func (s *Store) Prefetch(k Key) {
	if p := s.parts[partOf(k)]; p != nil {
		prefetch.Of(&p.slots.All[p.home(k.Hash&^removalBit)])
	}
}

// Get returns the value of a key. ok is false if the store has no value for the key, or the value has expired.
func (s *Store) Get(k Key) (v Value, ok bool) {
	p := s.parts[partOf(k)]
	if p == nil {
		return v, false
	}
	i, found := p.find(k.Hash &^ removalBit)
	return p.slots.All[i].value(), found && p.slots.All[i].until() >= s.header.Clock
}

// Put stores the value of a key until the window has passed, replacing any earlier value.
func (s *Store) Put(k Key, v Value) {
	p, until := s.parts[partOf(k)], s.header.Clock+s.header.Window
	if p == nil {
		p = newPart(0, until)
		s.adopt(partOf(k), p)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.totals.add(p.Totals, -1)
	p.put(makeSlot(k.Hash, v, until))
	p.due = min(p.due, until+s.header.Window/sweepsPerLife) // the window may have been longer
	s.totals.add(p.Totals, 1)
}

// Mark remembers a key with an instant. Marks are rare, so [Store.Marked] mostly needs no lookup.
func (s *Store) Mark(k Key, at int64) {
	s.Put(k, Value{Order: uint64(at)})
	s.header.MarkedUntil = max(s.header.MarkedUntil, s.header.Clock+s.header.Window)
}

// Marked returns the instant of a key that was marked within the window. It calls key only if any was.
func (s *Store) Marked(key func() Key) (at int64, marked bool) {
	if until := s.header.MarkedUntil; until == 0 || until < s.header.Clock {
		return 0, false
	}
	v, marked := s.Get(key())
	return int64(v.Order), marked
}

func (s *Store) adopt(number uint64, p *part) {
	s.parts[number] = p
	s.totals.add(p.Totals, 1)
}

// Follow moves the clock with the log's time, and sweeps a few parts. It is called for each entry that has a time.
func (s *Store) Follow(now int64) {
	h := &s.header
	h.Clock, h.Followed = h.Clock+uint32(min(now-h.Followed, leapMax)), now
	for range sweepsPerPass {
		if p := s.parts[h.Next]; p != nil && p.due < h.Clock {
			p.mu.Lock()
			s.totals.add(p.Totals, -1)
			p.due = p.sweep(h.Clock) + h.Window/sweepsPerLife
			s.totals.add(p.Totals, 1)
			p.mu.Unlock()
		}
		h.Next = (h.Next + 1) % parts
	}
}

// Split returns the stores of the users whose positions have a 0 and a 1 at a depth. Only the totals of s stay valid
// once one of them changes.
func (s *Store) Split(depth int) (stays, goes *Store) {
	stays, goes = &Store{header: s.header, kept: s.kept}, &Store{header: s.header, kept: new(atomic.Int64)}
	for number, p := range s.parts {
		switch {
		case p == nil:
		case depth >= partBits: // each keeps the other's values too, until their time is over
			stays.adopt(uint64(number), p)
			goes.adopt(uint64(number), loadPart(p.appendSlots(nil, nil), p.due))
		case number>>(partBits-1-depth)&1 == 1:
			goes.adopt(uint64(number), p)
		default:
			stays.adopt(uint64(number), p)
		}
	}
	return stays, goes
}

// Vacant returns a store with the same digest and totals, and without the memory of the values.
func (s *Store) Vacant() *Store { return &Store{header: s.header, totals: s.totals, kept: s.kept} }
