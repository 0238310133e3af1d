// Package batch decodes entries of an outbox, and computes the rows that result from them. It does no I/O.
package batch

import (
	"iter"

	"headcount/fsm"
	"headcount/pg/feed"
)

// Batch is a run of outbox entries, decoded.
type Batch struct {
	Records []fsm.Record // of all entries, in log order
	Entries []Entry

	watches  feed.Watches
	expanded []string // the segments whose changes [Batch.Expand] has turned into records
}

// Entry is one entry of the log.
type Entry struct {
	Index   uint64
	Time    int64
	rows    int // the entry's rows in the outbox
	records int // the entry's records in the batch
	steps   []feed.Step
	changes []Change // the changes that were expanded or given up
}

// Change is the emptying or the replacement of a whole segment.
type Change struct {
	Title  string
	Entry  uint64
	Number uint64 // the replacement's number, if the change is a replacement
	Midway bool   // only a part of the change is done
}

// Decode decodes an outbox batch, which must have its Indexes. A suppression becomes an erasure with an expiry.
func Decode(b fsm.OutboxBatch, w feed.Watches) (Batch, error) {
	decoded := Batch{Records: make([]fsm.Record, 0, b.Rows), Entries: make([]Entry, len(b.Records)), watches: w}
	for i, data := range b.Records {
		rows := 0
		for ; len(data) > 0; rows++ {
			r, rest, err := fsm.NextRecord(data)
			if err != nil {
				return Batch{}, err
			}
			if r.Op == fsm.OpSuppress {
				r.Op = fsm.OpErase
			}
			decoded.Records, data = append(decoded.Records, r), rest
		}
		e := Entry{Index: b.Indexes[i], rows: rows, records: rows}
		if i < len(b.Times) {
			e.Time = b.Times[i]
		}
		e.steps = AppendSteps(nil, w, e.Time, decoded.Records[len(decoded.Records)-rows:]...)
		decoded.Entries[i] = e
	}
	return decoded, nil
}

// IsSuppression reports whether a decoded record is a suppression.
func IsSuppression(r fsm.Record) bool { return r.Op == fsm.OpErase && r.Expiry > 0 }

// IsLift reports whether a record ends a suppression. It changes no membership.
func IsLift(r fsm.Record) bool { return r.Op == fsm.OpUnsuppress }

var feedOps = [...]feed.Op{fsm.OpPut: feed.Put, fsm.OpDelete: feed.Remove, fsm.OpErase: feed.Erase}

// AppendSteps appends the feed's steps for the records. It skips lifts, and records that change whole segments.
func AppendSteps(to []feed.Step, w feed.Watches, time int64, records ...fsm.Record) []feed.Step {
	if w.Revision == 0 {
		return to
	}
	for _, r := range records {
		if !r.Op.IsWholeSegment() && !IsLift(r) {
			to = w.Append(to, feed.Step{Op: feedOps[r.Op], ID: Text(r.ID), Segment: Text(r.Segment), Time: time, Expiry: r.Expiry})
		}
	}
	return to
}

// IsEmpty reports whether there is no entry.
func (b Batch) IsEmpty() bool { return len(b.Entries) == 0 }

// Index returns the index of the last entry. The batch must not be empty.
func (b Batch) Index() uint64 { return b.Entries[len(b.Entries)-1].Index }

// OutboxRows counts the rows that the entries have in the outbox.
func (b Batch) OutboxRows() (rows int) {
	for _, e := range b.Entries {
		rows += e.rows
	}
	return rows
}

// Steps returns what the feed must know of the entries.
func (b Batch) Steps() (all []feed.Step) {
	for _, e := range b.Entries {
		all = append(all, e.steps...)
	}
	return all
}

// Changes returns the changes of whole segments that [Batch.Expand] has turned into records, or [Batch.GiveUp] has left out.
func (b Batch) Changes() (all []Change) {
	for _, e := range b.Entries {
		all = append(all, e.changes...)
	}
	return all
}

// GiveUp returns the batch without the changes of whole segments for which the function which returns true. Those changes count
// as begun and never completed.
func (b Batch) GiveUp(which func(entry uint64, r fsm.Record) bool) Batch {
	begun := make(map[uint64][]Change)
	kept := b.Filter(func(entry uint64, r fsm.Record, _ []fsm.Record) bool {
		if !which(entry, r) {
			return true
		}
		begun[entry] = append(begun[entry], Change{Title: Text(r.Segment), Number: r.Number, Midway: true})
		return false
	})
	for i, e := range kept.Entries {
		kept.Entries[i].changes = begun[e.Index]
	}
	return kept
}

// Cut splits the batch into the entries up to and including index, and the remaining entries.
func (b Batch) Cut(index uint64) (first, rest Batch) {
	entries, records := 0, 0
	for ; entries < len(b.Entries) && b.Entries[entries].Index <= index; entries++ {
		records += b.Entries[entries].records
	}
	first, rest = b, b
	first.Entries, rest.Entries = b.Entries[:entries], b.Entries[entries:]
	first.Records, rest.Records = b.Records[:records], b.Records[records:]
	return first, rest
}

// All yields each entry with its records.
func (b Batch) All() iter.Seq2[Entry, []fsm.Record] {
	return func(yield func(Entry, []fsm.Record) bool) {
		rest := b.Records
		for _, e := range b.Entries {
			if !yield(e, rest[:e.records]) {
				return
			}
			rest = rest[e.records:]
		}
	}
}

// Filter returns all entries, with the records that are to be kept. keep also gets the records that follow in the same entry.
func (b Batch) Filter(keep func(entry uint64, r fsm.Record, later []fsm.Record) bool) Batch {
	kept := Batch{watches: b.watches}
	for e, records := range b.All() {
		before := len(kept.Records)
		for i, r := range records {
			if keep(e.Index, r, records[i+1:]) {
				kept.Records = append(kept.Records, r)
			}
		}
		e.records, e.steps = len(kept.Records)-before, AppendSteps(nil, b.watches, e.Time, kept.Records[before:]...)
		kept.Entries = append(kept.Entries, e)
	}
	return kept
}
