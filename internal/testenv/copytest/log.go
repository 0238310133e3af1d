// Package copytest stands in for a cluster in tests of the copy to PostgreSQL and of the feed. It has outboxes ([Log]), a clock
// ([Cluster]), and a model of what PostgreSQL must hold ([Memberships]).
package copytest

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/pgtest"
)

// Log is a shard's outbox in memory, as every replica would have it: trimmed by the
// acknowledgement, cut into batches at random.
type Log struct {
	AckHook    func(ctx context.Context, index uint64) error // nil, or runs before an acknowledgement takes effect
	EntriesMax int                                           // in one batch; 0: drawn each time
	OwnsUser   func(id []byte) bool                          // nil: every user
	Parents    map[uint32]uint64                             // see After
	PartCount  uint64                                        // see Parts; at first 1
	Unheard    uint64                                        // the Revision after a Sync
	revision   atomic.Uint64
	Now        atomic.Int64 // the time of new entries

	sync.Mutex
	Entries []fsm.OutboxBatch // each of one entry
	Last    uint64
	acked   uint64
	dropped uint64
	Window  int // entries that are kept although they are acknowledged
	Acks    int
	Acking  int // Ack calls under way
	changed chan struct{}
	draw    *rand.Rand
}

// NewLog returns an empty log.
func NewLog(seed uint64) *Log {
	return &Log{PartCount: 1, changed: make(chan struct{}), draw: rand.New(rand.NewPCG(seed, seed))}
}

// Append adds an entry; like in a Raft log, indexes may be left out.
func (l *Log) Append(rows ...fsm.Record) uint64 {
	l.Lock()
	defer l.Unlock()
	l.Last += 1 + uint64(l.draw.IntN(3))
	l.Entries = append(l.Entries, Batch(l.Last, rows))
	l.Entries[len(l.Entries)-1].Times = []int64{l.Now.Load()}
	close(l.changed)
	l.changed = make(chan struct{})
	return l.Last
}

// Next implements pgsink.Outbox.
func (l *Log) Next(ctx context.Context, after uint64, rowsMax int) (fsm.OutboxBatch, error) {
	for {
		l.Lock()
		b, changed := l.Cut(after, rowsMax), l.changed
		l.Unlock()
		if b.Index > 0 {
			return b, nil
		}
		select {
		case <-ctx.Done():
			return fsm.OutboxBatch{}, ctx.Err()
		case <-changed:
		}
	}
}

// Cut is Next without waiting. The caller holds the lock.
func (l *Log) Cut(after uint64, rowsMax int) (b fsm.OutboxBatch) {
	entriesMax := l.EntriesMax
	if entriesMax == 0 {
		entriesMax = 1 + l.draw.IntN(8)
	}
	for _, e := range l.Entries {
		if e.Index <= after {
			continue
		}
		if entriesMax--; entriesMax < 0 || b.Rows > 0 && b.Rows+e.Rows > rowsMax {
			break
		}
		b.Index = e.Index
		b.Rows, b.Times = b.Rows+e.Rows, append(b.Times, e.Times...)
		b.Records, b.Indexes = append(b.Records, e.Records...), append(b.Indexes, e.Index)
	}
	return b
}

// Acked implements pgsink.Outbox.
func (l *Log) Acked() uint64 {
	l.Lock()
	defer l.Unlock()
	return l.acked
}

// After implements pgsink.Outbox.
func (l *Log) After() map[uint32]uint64 { return l.Parents }

// Parts implements pgsink.Outbox.
func (l *Log) Parts(uint64) uint64 { return l.PartCount }

// Revision implements pgsink.Outbox.
func (l *Log) Revision() uint64 { return l.revision.Load() }

// Sync implements pgsink.Outbox. It sets the revision to Unheard.
func (l *Log) Sync(context.Context) error {
	l.revision.Store(l.Unheard)
	return nil
}

// Owns implements pgsink.Outbox.
func (l *Log) Owns(_ uint64, id []byte) bool { return l.OwnsUser == nil || l.OwnsUser(id) }

// Reach returns the last index, as for a log whose leaders have all acknowledged something.
func (l *Log) Reach(context.Context) (uint64, error) {
	l.Lock()
	defer l.Unlock()
	return l.Last, nil
}

// Dropped implements pgsink.Outbox.
func (l *Log) Dropped() uint64 {
	l.Lock()
	defer l.Unlock()
	return l.dropped
}

// Ack implements pgsink.Outbox.
func (l *Log) Ack(ctx context.Context, index uint64) error {
	l.Lock()
	l.Acking++
	l.Unlock()
	var err error
	if l.AckHook != nil {
		err = l.AckHook(ctx, index)
	}
	l.Lock()
	defer l.Unlock()
	l.Acking--
	l.Acks++
	if err != nil {
		return err
	}
	l.Trim(index)
	return nil
}

// Trim is Ack without its hook. The caller holds the lock.
func (l *Log) Trim(index uint64) {
	l.acked = max(l.acked, index)
	acked := 0
	for acked < len(l.Entries) && l.Entries[acked].Index <= l.acked {
		acked++
	}
	if n := acked - l.Window; n > 0 {
		l.dropped = l.Entries[n-1].Index
		l.Entries = slices.Clone(l.Entries[n:])
	}
}

// BeginCopy is what an empty outbox does when the copy is turned on in a shard that has memberships.
func (l *Log) BeginCopy() {
	l.Lock()
	defer l.Unlock()
	l.Last++
	l.acked, l.dropped = l.Last, l.Last
}

// Length counts the entries that are kept.
func (l *Log) Length() int {
	l.Lock()
	defer l.Unlock()
	return len(l.Entries)
}

// IsDrained reports whether all entries are acknowledged.
func (l *Log) IsDrained() bool {
	l.Lock()
	defer l.Unlock()
	return l.acked == l.Last
}

// HashKey is the hash key of every Log.
var HashKey = [16]byte{0: 0x5e, 15: 0xed}

// HashKey implements pgsink.Outbox.
func (l *Log) HashKey() [16]byte { return HashKey }

// Resynced implements pgsink.Outbox.
func (l *Log) Resynced() uint64 { return 0 }

// Overtaken implements pgsink.Outbox.
func (l *Log) Overtaken(uint64) {}

// FailsAt implements pgsink.Outbox.
func (l *Log) FailsAt(string) {}

// Drain waits until all entries are acknowledged, for as long as that goes on.
func (l *Log) Drain(t testing.TB) {
	t.Helper()
	for acked := l.Acked(); !l.IsDrained(); acked = l.Acked() {
		pgtest.Eventually(t, "more is acknowledged", func() bool { return l.Acked() > acked })
	}
}
