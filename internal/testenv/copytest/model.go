package copytest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/draft"
)

// Membership is a key of the model; its value is the expiry in Unix seconds.
type Membership = struct{ ID, Segment string }

// Memberships is the model: what PostgreSQL must hold.
type Memberships map[Membership]int64

// Apply does the records in order.
func (m Memberships) Apply(rows []fsm.Record) {
	for _, row := range rows {
		key := Membership{string(row.ID), string(row.Segment)}
		switch row.Op {
		case fsm.OpPut:
			if held, ok := m[key]; !ok || row.Expiry > held {
				m[key] = row.Expiry
			}
		case fsm.OpDelete:
			delete(m, key)
		case fsm.OpErase, fsm.OpSuppress:
			maps.DeleteFunc(m, func(k Membership, _ int64) bool { return k.ID == key.ID })
		case fsm.OpEmpty, fsm.OpReplace:
			maps.DeleteFunc(m, func(k Membership, _ int64) bool { return k.Segment == key.Segment })
		}
		if row.Op == fsm.OpReplace {
			for k, expiry := range maps.Clone(m) {
				if k.Segment == string(row.With) {
					delete(m, k)
					m[Membership{k.ID, key.Segment}] = expiry
				}
			}
		}
	}
}

// RequireEqual ends the test with all differences.
func RequireEqual(t *testing.T, got, want Memberships) {
	t.Helper()
	if maps.Equal(got, want) {
		return
	}
	for key, expiry := range want {
		if held, ok := got[key]; !ok || held != expiry {
			t.Errorf("%v: PostgreSQL has %d (%v), want %d", key, held, ok, expiry)
		}
	}
	for key := range got {
		if _, ok := want[key]; !ok {
			t.Errorf("%v: PostgreSQL has it, and should not", key)
		}
	}
	t.FailNow()
}

// RandomEntry returns the records of a random entry. Some entries change whole segments.
func RandomEntry(draw *rand.Rand, count int) []fsm.Record {
	rows := RandomRows(draw, count)
	for draw.IntN(12) == 0 {
		title, with := draw.IntN(4), 1+draw.IntN(3)
		change := Empty(SegmentName(title))
		if draw.IntN(2) == 0 {
			change = Replace(SegmentName(title), SegmentName((title+with)%4))
		}
		rows = slices.Insert(rows, draw.IntN(len(rows)+1), change)
	}
	return rows
}

// Draft is the title of a draft.
var Draft = draft.ID{}.Title("list")

// SegmentName returns a title. Number 3 is the Draft.
func SegmentName(i int) string {
	if i == 3 {
		return Draft
	}
	return fmt.Sprintf("сегмент-%d", i)
}

// RandomRows draws from few names, so that rows meet.
func RandomRows(draw *rand.Rand, count int) []fsm.Record {
	rows := make([]fsm.Record, count)
	for i := range rows {
		id, segment := fmt.Sprintf("user-%d", draw.IntN(12)), SegmentName(draw.IntN(4))
		switch p := draw.IntN(20); {
		case p == 0:
			rows[i] = Erase(id)
			if draw.IntN(2) == 0 {
				rows[i] = Suppress(id, 1_800_000_000+draw.Int64N(1000))
			}
		case p == 1 && draw.IntN(4) == 0:
			rows[i] = Unsuppress(id)
		case p < 5:
			rows[i] = Delete(id, segment)
		default:
			rows[i] = Put(id, segment, 1_700_000_000+draw.Int64N(1000))
		}
	}
	return rows
}

// Put returns a record that adds or renews a membership.
func Put(id, segment string, expiry int64) fsm.Record {
	return fsm.Record{Op: fsm.OpPut, ID: []byte(id), Segment: []byte(segment), Expiry: expiry}
}

// Delete returns a record that ends a membership.
func Delete(id, segment string) fsm.Record {
	return fsm.Record{Op: fsm.OpDelete, ID: []byte(id), Segment: []byte(segment)}
}

// Empty returns a record that empties a segment.
func Empty(segment string) fsm.Record {
	return fsm.Record{Op: fsm.OpEmpty, Segment: []byte(segment)}
}

// Replace returns a record that replaces a segment with another.
func Replace(segment, with string) fsm.Record {
	return fsm.Record{Op: fsm.OpReplace, Segment: []byte(segment), With: []byte(with)}
}

// Erase returns a record that erases a user.
func Erase(id string) fsm.Record { return fsm.Record{Op: fsm.OpErase, ID: []byte(id)} }

// Batch is what an outbox gives of an entry with these rows.
func Batch(index uint64, rows []fsm.Record) fsm.OutboxBatch {
	var records []byte
	for _, row := range rows {
		records = fsm.AppendRecord(records, row)
	}
	return fsm.OutboxBatch{Index: index, Rows: len(rows), Records: [][]byte{records}, Indexes: []uint64{index}}
}

// Suppress returns a record that suppresses a user until an instant.
func Suppress(id string, until int64) fsm.Record {
	return fsm.Record{Op: fsm.OpSuppress, ID: []byte(id), Expiry: until}
}

// Unsuppress returns a record that lifts a user's suppression.
func Unsuppress(id string) fsm.Record { return fsm.Record{Op: fsm.OpUnsuppress, ID: []byte(id)} }

// Listing returns puts of the users u<from> to u<to>.
func Listing(title string, from, to int, expiry int64) (puts []fsm.Record) {
	for i := from; i <= to; i++ {
		puts = append(puts, Put(fmt.Sprint("u", i), title, expiry))
	}
	return puts
}
