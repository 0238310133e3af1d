package batch

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"unsafe"

	"headcount/fsm"
	"headcount/internal/keysort"
)

// Effect is what a batch does to the table: at most one erase per ID, one delete and one put per
// key. Done in this order it equals the batch record by record:
//
//	put     the later expiry wins
//	delete  drops the puts before it, and ends the row in the database; so a put after it
//	        makes a new row and is not compared with the old one
//	erase   drops everything of its ID before it, and ends the rows in the database
type Effect struct {
	Erases  Rows
	Deletes Rows
	Puts    Rows

	Lifts        map[string]bool  // the users whose suppressions end, before the Suppressions begin
	Suppressions map[string]int64 // the end of the suppression, by ID, for some of the erased users
	Chunks       []Chunk          // for the drafts, in order
}

// Fold computes the effect of a batch without changes of whole segments. Its rows are sorted by key, so that transactions
// that meet lock rows in the same order. O(n log n) time, O(n) memory.
func Fold(records []fsm.Record) Effect {
	f := Effect{Erases: Rows{Op: fsm.OpErase}, Deletes: Rows{Op: fsm.OpDelete}, Puts: Rows{Op: fsm.OpPut}}
	lastErase := make(map[string]int) // by ID: its position in the batch
	for i, r := range records {
		if r.Op == fsm.OpErase {
			lastErase[Text(r.ID)] = i
			if IsSuppression(r) {
				f.suppress(Text(r.ID), r.Expiry)
			}
		} else if IsLift(r) {
			f.lift(Text(r.ID))
		}
	}
	for id := range lastErase {
		f.Erases.IDs = append(f.Erases.IDs, id)
	}
	slices.Sort(f.Erases.IDs)

	live := make([]position, 0, len(records)) // of the puts and deletes that no later erase drops
	for i, r := range records {
		if at, erased := lastErase[Text(r.ID)]; r.Op != fsm.OpErase && !IsLift(r) && (!erased || at < i) {
			live = append(live, position{at: int32(i)})
		}
	}
	live = sortByKey(records, live)
	f.Puts.IDs = make([]string, 0, len(live))
	f.Puts.Segments = make([]string, 0, len(live))
	f.Puts.Expiries = make([]int64, 0, len(live))
	for begin := 0; begin < len(live); {
		key := &records[live[begin].at]
		end := begin + 1
		for end < len(live) && sameKey(key, &records[live[end].at]) {
			end++
		}
		f.addKey(records, live[begin:end])
		begin = end
	}
	f.Chunks = f.departures()
	return f
}

func (f *Effect) suppress(id string, until int64) {
	if f.Suppressions == nil {
		f.Suppressions = make(map[string]int64)
	}
	f.Suppressions[id] = max(f.Suppressions[id], until)
}

func (f *Effect) lift(id string) {
	if f.Lifts == nil {
		f.Lifts = make(map[string]bool)
	}
	f.Lifts[id] = true
	delete(f.Suppressions, id)
}

// Text returns a name of an [fsm.OutboxBatch] as a string without copying it: those bytes
// are never written again.
func Text(name []byte) string { return unsafe.String(unsafe.SliceData(name), len(name)) }

func sameKey(a, b *fsm.Record) bool {
	return bytes.Equal(a.ID, b.ID) && bytes.Equal(a.Segment, b.Segment)
}

// position is where a record is in its batch.
type position struct {
	prefix uint64 // eight bytes of its ID, which tell most IDs apart
	at     int32
}

// sortByKey returns the positions in the order of their records' keys, and the positions of one key in log order.
func sortByKey(records []fsm.Record, live []position) []position {
	if len(live) == 0 {
		return nil
	}
	// IDs often begin alike, so the prefix is taken after what all of them share.
	first := records[live[0].at].ID
	shared := len(first)
	for _, p := range live {
		id := records[p.at].ID
		n := 0
		for n < min(shared, len(id)) && id[n] == first[n] {
			n++
		}
		shared = n
	}
	for i := range live {
		var prefix [8]byte // padded with zeros: never more than that of a longer ID
		copy(prefix[:], records[live[i].at].ID[shared:])
		live[i].prefix = binary.BigEndian.Uint64(prefix[:])
	}
	return keysort.Sort(live, func(p position) uint64 { return p.prefix }, func(a, b position) int {
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}
		x, y := &records[a.at], &records[b.at]
		return cmp.Or(bytes.Compare(x.ID, y.ID), bytes.Compare(x.Segment, y.Segment), cmp.Compare(a.at, b.at))
	})
}

// addKey adds the effect of one key's records, which are in log order.
func (f *Effect) addKey(records []fsm.Record, history []position) {
	deleted, put, expiry := false, false, int64(0)
	for _, p := range history {
		r := &records[p.at]
		switch {
		case r.Op == fsm.OpDelete:
			deleted, put = true, false
		case !put:
			put, expiry = true, r.Expiry
		default:
			expiry = max(expiry, r.Expiry)
		}
	}
	key := &records[history[0].at]
	if deleted {
		f.Deletes.Add(fsm.OpDelete, Text(key.ID), Text(key.Segment), 0)
	}
	if put {
		f.Puts.Add(fsm.OpPut, Text(key.ID), Text(key.Segment), expiry)
	}
}

// Len counts the rows.
func (f Effect) Len() int { return f.Erases.Len() + f.Deletes.Len() + f.Puts.Len() }

// InOrder returns the erasures, the deletions and the puts, in the order in which they must be written. Empty groups are left
// out.
func (f Effect) InOrder() []Rows {
	return slices.DeleteFunc([]Rows{f.Erases, f.Deletes, f.Puts}, func(r Rows) bool { return r.Len() == 0 })
}
