package fsm

import (
	"context"
	"iter"
	"sync"

	"headcount/internal/audience"
)

// Backlog describes the entries of a shard's outbox that a database does not have yet.
type Backlog struct {
	Dropped bool   // some missing entries have left the outbox, so the other fields are incomplete
	First   uint64 // the index of the first missing entry; 0: no entry is missing
	Since   int64  // when that entry was applied, in Unix seconds
	Changes bool   // a missing entry empties or replaces one of the segments that were asked about
	Erasure uint64 // the index of the last missing entry that erases a user; 0: none, or no segment was asked about
}

const (
	backlogStepRows  = 1 << 16 // read between two looks at the context
	backlogTitlesMax = 1 << 16
)

// BacklogReader remembers where one shard's outbox changes whole segments or erases users, so that a backlog of gigabytes
// is read only once. The zero value is ready, and any goroutine may use it.
type BacklogReader struct {
	mu       sync.Mutex
	from, to uint64            // the entries in (from, to] have been read
	changed  map[string]uint64 // by title: the last entry read that changes the segment
	unnamed  uint64            // the same for titles that changed had no room for
	erasure  uint64            // the last entry read that erases a user
}

// Read returns the backlog of a database that has m's outbox entries up to the index cursor. operands have the segments to
// report on in [Backlog.Changes]. Read may read from disk. Its only error is ctx's, and the next call then resumes where this
// one stopped.
func (r *BacklogReader) Read(ctx context.Context, m *Machine, cursor uint64, operands audience.Operands) (b Backlog, _ error) {
	b.Dropped = !m.visitOutbox(cursor, 0, func(e outboxEntry) {
		if b.First == 0 {
			b.First, b.Since = e.index, e.time
		}
	})
	if b.First == 0 || len(operands) == 0 {
		return b, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changed == nil || cursor < r.from || cursor >= r.to {
		r.from, r.to, r.changed, r.erasure = cursor, cursor, map[string]uint64{}, 0
	}
	for last := m.OutboxLast(); r.to < last && !b.Dropped; {
		if err := ctx.Err(); err != nil {
			return b, err
		}
		b.Dropped = !m.visitOutbox(r.to, backlogStepRows, r.note)
	}
	b.Changes = r.unnamed > cursor || isChangedAfter(r.changed, cursor, operands)
	if r.erasure > cursor {
		b.Erasure = r.erasure
	}
	return b, nil
}

// all yields the records of an entry.
func (e outboxEntry) all() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for data := e.records; len(data) > 0; {
			record, rest, err := NextRecord(data)
			if err != nil {
				panic("fsm: the outbox holds a record that was not validated: " + err.Error())
			}
			if data = rest; !yield(record) {
				return
			}
		}
	}
}

func (r *BacklogReader) note(e outboxEntry) {
	for record := range e.all() {
		if record.Op.IsWholeSegment() {
			r.changed[string(record.Segment)], r.changed[string(record.With)] = e.index, e.index
		} else if record.Op == OpErase || record.Op == OpSuppress {
			r.erasure = e.index
		}
	}
	if r.to = e.index; len(r.changed) > backlogTitlesMax {
		clear(r.changed)
		r.unnamed = e.index
	}
}

// visitOutbox visits the first outbox entries above index: enough for more than rows rows, if the outbox has that many. It
// reports false, and visits nothing, if an entry above index has been dropped.
func (m *Machine) visitOutbox(index uint64, rows int, visit func(outboxEntry)) bool {
	m.mu.RLock()
	blocks, dropped := m.mu.state.outbox.after(index, rows+1), m.mu.state.outbox.dropped
	m.mu.RUnlock()
	if dropped > index {
		return false
	}
	for i := range blocks {
		for e := range entriesOf(blocks[i].read()) {
			if e.index > index {
				visit(e)
			}
		}
	}
	return true
}
