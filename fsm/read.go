package fsm

import (
	"math"
	"slices"
	"strings"
	"sync"

	"headcount/fsm/internal/table"
)

// Membership is one segment of a user.
type Membership struct {
	Segment string
	Expiry  int64 // Unix seconds, rounded up to the end of its bucket, or [Never]
}

// Counts calls visit with the number of live memberships of every segment that
// has any, and returns the index they belong to. The order differs between replicas,
// and stays the same until segments come or go. now is in Unix seconds; a now up to
// five minutes before one given earlier reads as that one, and one further back as
// itself: the clock was set back. visit is called under a lock that Apply needs: it must
// be quick and must not call back.
//
// Counts does not wait for an entry that is being applied, unless a bucket has ended since the last read.
func (m *Machine) Counts(now int64, visit func(title string, count int64)) (index uint64) {
	b := m.boardAt(now)
	defer b.RUnlock()
	for number, title := range b.titles {
		if count := b.counts[number]; count > 0 && title != "" {
			visit(title, count)
		}
	}
	return b.index
}

// Count returns the number of live memberships of one segment at now. It waits no more than [Machine.Counts].
func (m *Machine) Count(now int64, title []byte) (count int64, index uint64) {
	b := m.boardAt(now)
	defer b.RUnlock()
	if number, ok := b.numbers[string(title)]; ok {
		count = b.counts[number]
	}
	return count, b.index
}

// User returns the live memberships of a user at now, sorted by segment.
func (m *Machine) User(now int64, id []byte) []Membership {
	return WithoutSuppression(m.LookUp(now, id))
}

// LookUp is [Machine.User], but gives a suppressed user one membership without a title, until the suppression ends.
func (m *Machine) LookUp(now int64, id []byte) []Membership {
	held := m.row(now, id)
	slices.SortFunc(held, func(a, b Membership) int { return strings.Compare(a.Segment, b.Segment) })
	return held
}

// WithoutSuppression turns a result of [Machine.LookUp] into that of [Machine.User].
func WithoutSuppression(held []Membership) []Membership {
	if len(held) == 0 || held[0].Segment != "" {
		return held
	}
	return append([]Membership(nil), held[1:]...)
}

func (m *Machine) row(now int64, id []byte) []Membership {
	defer m.lockAt(now).Unlock()
	st := m.mu.state
	var some [64]table.Membership
	key := st.keyOf(id)
	row := st.tableOf(key).AppendRow(some[:0], key)
	var held []Membership
	for i, x := range row {
		if s := st.segmentOf(x, st.readWatermark); s != nil {
			held = append(slices.Grow(held, len(row)-i), Membership{s.title, st.expiryOf(x.Bucket)})
		} else if x.Bucket > st.readWatermark && st.numbered[x.Segment] == st.suppressed {
			held = append(held, Membership{Expiry: st.expiryOf(x.Bucket)})
		}
	}
	return held
}

// MappedBytes returns the memory, in bytes, that the memberships, their counts, indexes and order values have
// touched, nearly all of it outside Go's heap. It hardly shrinks: what is freed waits for later ones.
func (m *Machine) MappedBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.mappedBytes()
}

func (st *state) mappedBytes() int64 {
	bytes := st.table.Bytes() + st.histograms.Bytes() + st.hints.Bytes() + st.order.Totals().Bytes
	for _, h := range st.halves() {
		bytes += h.mappedBytes()
	}
	return bytes
}

// UsedBytes returns how much of it is not free, in bytes. It leaves out what is there twice until a split is over.
func (m *Machine) UsedBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.usedBytes()
}

func (st *state) usedBytes() int64 {
	return st.tableBytes() + st.histograms.Used() + st.hints.Used() + st.order.Totals().Bytes + int64(st.targetCount())*targetBytes
}

// clockStep is in seconds. A reader's clock that is further behind the latest one has been set back.
// For a smaller correction, reads do not go back in time.
const clockStep = 300

// lockAt locks the machine for a read at now, moves the read watermark there, and returns what
// unlocks the machine. If the read watermark must be moved, because a bucket has ended since the last
// read or the clock was set back, the lock is exclusive: another read could move it elsewhere.
func (m *Machine) lockAt(now int64) sync.Locker {
	m.mu.RLock()
	if st := m.mu.state; st.readMarks().at(now) == st.readWatermark {
		return m.mu.RLocker()
	}
	m.mu.RUnlock()
	m.mu.Lock()
	m.readAt(now)
	return &m.mu
}

// readAt moves the read watermark to a reader's now. The caller holds the lock exclusively.
func (m *Machine) readAt(now int64) {
	st := m.mu.state
	st.moveReadWatermark(st.readMarks().at(now))
	m.post()
}

// readMarks is what decides where a read puts the read watermark.
type readMarks struct {
	bucketSeconds int64
	drained, read uint32 // the watermark and the read watermark
}

func (st *state) readMarks() readMarks {
	return readMarks{st.bucketSeconds, st.watermark, st.readWatermark}
}

// at returns the read watermark for a reader's now.
func (r readMarks) at(now int64) uint32 {
	ended := max(endedBucket(now, r.bucketSeconds), r.drained)
	if ended < r.read && endedBucket(min(now, math.MaxInt64-clockStep)+clockStep, r.bucketSeconds) >= r.read {
		return r.read
	}
	return ended
}

// HasListOps reports whether a record was applied that only programs with version 6 of snapshots know:
// one that emptied or replaced a segment, or suppressed a user.
func (m *Machine) HasListOps() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.extended
}

// Stats is a consistent look at the machine.
type Stats struct {
	Index       uint64
	Digest      uint64 // equal on every replica at this index
	Time        int64  // Unix seconds
	Watermark   int64  // Unix seconds: the end of the last drained bucket
	LastTick    int64  // Unix seconds
	Settings    Settings
	Memberships int64 // stored, expired but undrained ones included
	Suppressed  int64 // users, until a tick finds that their time is over
	Segments    int   // that count against the limit
	OutboxRows  int64
	OutboxBytes int64
	OutboxSince int64  // Unix seconds; when the oldest entry of the outbox was applied, 0 if it is empty
	OutboxAcked uint64 // see OutboxAcked

	OutboxWindowBytes int64 // of entries that PostgreSQL has
	OutboxMemoryBytes int64 // of both, what is not on disk; differs between replicas

	OrderValues int64 // that are remembered, or over and not swept yet
	OrderBytes  int64 // their memory; differs between replicas
}

// Stats returns a consistent look at the machine. It is cheap: nothing is visited.
func (m *Machine) Stats() Stats {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	s := Stats{
		Index:       st.index,
		Digest:      st.digest(),
		Time:        st.time,
		Watermark:   int64(st.watermark) * st.bucketSeconds,
		LastTick:    st.lastTick,
		Settings:    st.settings,
		Memberships: st.members,
		Segments:    len(st.segments) - len(st.drafts),
		OutboxRows:  st.outbox.rows(),
		OutboxBytes: st.outbox.bytes(),
		OutboxSince: st.outbox.oldest(),
		OutboxAcked: st.outbox.acked,

		OutboxWindowBytes: st.outbox.windowBytes(),
		OutboxMemoryBytes: st.outbox.memory + st.outbox.open.bytes,

		OrderValues: st.order.Totals().Values,
		OrderBytes:  st.order.Totals().Bytes,
	}
	if st.suppressed != nil {
		s.Suppressed = st.suppressed.stored
		s.Memberships -= s.Suppressed
	}
	for _, hidden := range st.tombstones {
		s.Memberships -= hidden.stored
	}
	return s
}
