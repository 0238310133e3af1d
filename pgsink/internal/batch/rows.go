package batch

import (
	"iter"

	"headcount/fsm"
)

// Rows holds rows of one operation by column, as PostgreSQL takes them. A key occurs once, because PostgreSQL refuses an
// upsert that meets a row twice.
type Rows struct {
	Op       fsm.Op
	IDs      []string
	Segments []string // not for erases
	Expiries []int64  // Unix seconds; puts only
	Exact    bool     // the puts also make an expiry earlier

	// Locations has, for deletions from a single segment, where PostgreSQL had the rows a while ago. It may be nil.
	Locations []Location
}

// Location is a row's ctid: its page times 65,536, plus its number in that page.
type Location int64

// Len counts the rows.
func (r Rows) Len() int { return len(r.IDs) }

// Key names a membership, or without a segment the erasure of a user.
type Key struct{ ID, Segment string }

// Key returns the key of row i.
func (r Rows) Key(i int) Key {
	if r.Op == fsm.OpErase {
		return Key{ID: r.IDs[i]}
	}
	return Key{r.IDs[i], r.Segments[i]}
}

// Add appends a put or a deletion.
func (r *Rows) Add(op fsm.Op, id, segment string, expiry int64) {
	r.Op, r.IDs, r.Segments = op, append(r.IDs, id), append(r.Segments, segment)
	if op == fsm.OpPut {
		r.Expiries = append(r.Expiries, expiry)
	}
}

// AddLocated appends a deletion with its location.
func (r *Rows) AddLocated(id, segment string, at Location) {
	r.Add(fsm.OpDelete, id, segment, 0)
	r.Locations = append(r.Locations, at)
}

// take appends row i of other rows.
func (r *Rows) take(other *Rows, i int) {
	r.IDs = append(r.IDs, other.IDs[i])
	if other.Op != fsm.OpErase {
		r.Segments = append(r.Segments, other.Segments[i])
	}
	if other.Op == fsm.OpPut {
		r.Expiries = append(r.Expiries, other.Expiries[i])
	}
	if other.Locations != nil {
		r.Locations = append(r.Locations, other.Locations[i])
	}
}

// Partition separates the rows whose indexes match from the others.
func (r Rows) Partition(matches func(i int) bool) (matching, others Rows) {
	matching.Op, others.Op = r.Op, r.Op
	matching.Exact, others.Exact = r.Exact, r.Exact
	for i := range r.IDs {
		if matches(i) {
			matching.take(&r, i)
		} else {
			others.take(&r, i)
		}
	}
	return matching, others
}

// Part returns the rows from index from up to, but not including, index to.
func (r Rows) Part(from, to int) Rows {
	r.IDs = r.IDs[from:to]
	if r.Op != fsm.OpErase {
		r.Segments = r.Segments[from:to]
	}
	if r.Op == fsm.OpPut {
		r.Expiries = r.Expiries[from:to]
	}
	if r.Locations != nil {
		r.Locations = r.Locations[from:to]
	}
	return r
}

// Pieces splits the rows into parts of at most rowsMax.
func (r Rows) Pieces(rowsMax int) iter.Seq[Rows] {
	return func(yield func(Rows) bool) {
		for from := 0; from < r.Len(); from += rowsMax {
			if !yield(r.Part(from, min(from+rowsMax, r.Len()))) {
				return
			}
		}
	}
}
