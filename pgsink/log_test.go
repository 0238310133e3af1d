package pgsink

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"headcount/fsm"
)

// log is a shard's outbox in memory, as every replica would have it: trimmed by the
// acknowledgement, cut into batches at random.
type log struct {
	ackHook    func(ctx context.Context, index uint64) error // nil, or runs before an acknowledgement takes effect
	entriesMax int                                           // in one batch; 0: drawn each time
	owns       func(id []byte) bool                          // nil: every user
	older      atomic.Bool                                   // a node is
	inTurn     bool                                          // not all nodes know large lists
	now        atomic.Int64                                  // the time of new entries

	mu      sync.Mutex
	entries []fsm.OutboxBatch // each of one entry
	last    uint64
	acked   uint64
	dropped uint64
	window  int // entries that are kept although they are acknowledged
	acks    int
	acking  int // Ack calls under way
	changed chan struct{}
	draw    *rand.Rand
}

func newLog(seed uint64) *log {
	return &log{changed: make(chan struct{}), draw: rand.New(rand.NewPCG(seed, seed))}
}

// append adds an entry; like in a Raft log, indexes may be left out.
func (l *log) append(rows ...fsm.Record) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last += 1 + uint64(l.draw.IntN(3))
	l.entries = append(l.entries, outboxBatch(l.last, rows))
	l.entries[len(l.entries)-1].Times = []int64{l.now.Load()}
	close(l.changed)
	l.changed = make(chan struct{})
	return l.last
}

func (l *log) Next(ctx context.Context, after uint64, rowsMax int) (fsm.OutboxBatch, error) {
	for {
		l.mu.Lock()
		batch, changed := l.cut(after, rowsMax), l.changed
		l.mu.Unlock()
		if batch.Index > 0 {
			return batch, nil
		}
		select {
		case <-ctx.Done():
			return fsm.OutboxBatch{}, ctx.Err()
		case <-changed:
		}
	}
}

func (l *log) cut(after uint64, rowsMax int) (b fsm.OutboxBatch) {
	entriesMax := l.entriesMax
	if entriesMax == 0 {
		entriesMax = 1 + l.draw.IntN(8)
	}
	for _, e := range l.entries {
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

func (l *log) Acked() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked
}

func (l *log) TakesLargeLists() bool { return !l.older.Load() && !l.inTurn }

func (l *log) After() map[uint32]uint64 { return nil }

func (l *log) Owns(_ uint64, id []byte) bool { return l.owns == nil || l.owns(id) }

// Reach is of a log whose leaders have all acknowledged something.
func (l *log) Reach(context.Context) (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last, nil
}

func (l *log) Dropped() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropped
}

func (l *log) Ack(ctx context.Context, index uint64) error {
	l.mu.Lock()
	l.acking++
	l.mu.Unlock()
	var err error
	if l.ackHook != nil {
		err = l.ackHook(ctx, index)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acking--
	l.acks++
	if err != nil {
		return err
	}
	l.trim(index)
	return nil
}

func (l *log) trim(index uint64) {
	l.acked = max(l.acked, index)
	acked := 0
	for acked < len(l.entries) && l.entries[acked].Index <= l.acked {
		acked++
	}
	if n := acked - l.window; n > 0 {
		l.dropped = l.entries[n-1].Index
		l.entries = slices.Clone(l.entries[n:])
	}
}

func (l *log) length() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

func (l *log) isDrained() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked == l.last
}
