package pgsink

import (
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
	"time"

	"headcount/fsm"
	"headcount/internal/feed"
)

// batch is a run of outbox entries, decoded.
type batch struct {
	records []fsm.Record // of all entries, in log order
	entries []entry
}

type entry struct {
	index   uint64
	rows    int // that it has in the outbox
	records int // that it has in the batch: see [run.expand]
	time    int64
	steps   []feed.Step
}

func decode(b fsm.OutboxBatch, w feed.Watches) (batch, error) {
	decoded := batch{records: make([]fsm.Record, 0, b.Rows), entries: make([]entry, len(b.Records))}
	for i, data := range b.Records {
		rows := 0
		for ; len(data) > 0; rows++ {
			r, rest, err := fsm.NextRecord(data)
			if err != nil {
				return batch{}, fmt.Errorf("%w: %w", errOutbox, err)
			}
			if r.Op == fsm.OpSuppress {
				r.Op = fsm.OpErase // it keeps its expiry: see isSuppression
			}
			decoded.records, data = append(decoded.records, r), rest
		}
		e := entry{index: b.Indexes[i], rows: rows, records: rows}
		if i < len(b.Times) {
			e.time = b.Times[i]
		}
		e.steps = appendSteps(nil, w, e.time, decoded.records[len(decoded.records)-rows:]...)
		decoded.entries[i] = e
	}
	return decoded, nil
}

// index is that of the last entry.
func (b batch) index() uint64 { return b.entries[len(b.entries)-1].index }

// rows counts what the entries have in the outbox.
func (b batch) rows() (rows int) {
	for _, e := range b.entries {
		rows += e.rows
	}
	return rows
}

func (b batch) steps() (all []feed.Step) {
	for _, e := range b.entries {
		all = append(all, e.steps...)
	}
	return all
}

// cut returns the first n entries, and the others.
func (b batch) cut(n int) (first, rest batch) {
	records := 0
	for _, e := range b.entries[:n] {
		records += e.records
	}
	return batch{b.records[:records], b.entries[:n]}, batch{b.records[records:], b.entries[n:]}
}

// until returns the entries up to an index.
func (b batch) until(index uint64) batch {
	n := sort.Search(len(b.entries), func(i int) bool { return b.entries[i].index > index })
	b, _ = b.cut(n)
	return b
}

// all yields each entry with its records.
func (b batch) all() iter.Seq2[entry, []fsm.Record] {
	return func(yield func(entry, []fsm.Record) bool) {
		for i, at := 0, 0; i < len(b.entries) && yield(b.entries[i], b.records[at:at+b.entries[i].records]); i++ {
			at += b.entries[i].records
		}
	}
}

// only returns all entries, with the records that are to be kept. keep gets each with those that follow it in its entry.
func (b batch) only(w feed.Watches, keep func(entry uint64, from []fsm.Record) bool) (kept batch) {
	for e, records := range b.all() {
		before := len(kept.records)
		for i, r := range records {
			if keep(e.index, records[i:]) {
				kept.records = append(kept.records, r)
			}
		}
		e.records, e.steps = len(kept.records)-before, appendSteps(nil, w, e.time, kept.records[before:]...)
		kept.entries = append(kept.entries, e)
	}
	return kept
}

func (b batch) changesSegments() bool {
	return slices.ContainsFunc(b.records, func(r fsm.Record) bool { return r.Op.IsWholeSegment() })
}

// next takes a batch from the outbox and makes sure that it follows the cursor without a
// gap: entries may leave the outbox at any time, so Dropped is read after the batch. It waits
// for one, but not longer than idle: [errIdle].
func (r *run) next(ctx context.Context, cursor uint64, rowsMax int, idle time.Duration) (batch, error) {
	waiting, cancel := context.WithTimeout(ctx, idle)
	defer cancel()
	b, err := r.outbox.Next(waiting, cursor, rowsMax)
	if err != nil && waiting.Err() != nil && ctx.Err() == nil {
		return batch{}, errIdle
	}
	if err == nil && b.Indexes == nil {
		b.Indexes, err = r.findIndexes(ctx, cursor, b)
	}
	if err != nil {
		return batch{}, fmt.Errorf("%w: %w", errOutbox, err)
	}
	if b.Index <= cursor || b.Index > math.MaxInt64 {
		return batch{}, fmt.Errorf("%w: asked for entries after %d, got some up to %d", errOutbox, cursor, b.Index)
	}
	if r.outbox.Dropped() > cursor {
		return batch{}, errTrimmed
	}
	decoded, err := decode(b, r.watches)
	if err == nil {
		err = r.admitSuppressions(ctx, decoded)
	}
	return decoded, err
}

// findIndexes asks an outbox that leaves out [fsm.OutboxBatch.Indexes] for the entries one by one.
func (r *run) findIndexes(ctx context.Context, after uint64, b fsm.OutboxBatch) (indexes []uint64, err error) {
	for len(indexes) < len(b.Records)-1 && r.outbox.Dropped() <= after {
		one, err := r.outbox.Next(ctx, after, 1)
		if err != nil {
			return nil, err
		}
		indexes, after = append(indexes, one.Index), one.Index
	}
	return append(indexes, b.Index), nil
}
