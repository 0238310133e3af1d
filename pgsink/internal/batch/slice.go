package batch

import "headcount/internal/feed"

// Slice is a run of entries for one flush.
type Slice struct {
	Index      uint64 // of its last entry
	OutboxRows int
	Effect     Effect
	Steps      []feed.Step
	Changes    []Change

	// The effect again, for all slices but the first. Early has the rows of users who are in no slice before.
	Early, Late Effect
}

func (b Batch) fold() Slice {
	return Slice{Index: b.Index(), OutboxRows: b.OutboxRows(), Effect: Fold(b.Records), Steps: b.Steps(), Changes: b.Changes()}
}

// Slices cuts a batch without changes of whole segments into up to n slices of about the same size. If many users
// recur, it returns a single one, in which their rows fold.
func (b Batch) Slices(n int) []Slice {
	if n == 1 {
		return []Slice{b.fold()}
	}
	var all []Slice
	before := make(map[string]bool, len(b.Records))
	rows, late := 0, 0
	for rest := b; !rest.IsEmpty(); n-- {
		var first Batch
		first, rest = rest.Cut(rest.endOfFirst(n))
		s := first.fold()
		if len(all) > 0 {
			s.Late, s.Early = s.Effect.partition(before)
		}
		for _, r := range first.Records {
			before[Text(r.ID)] = true
		}
		all, rows, late = append(all, s), rows+s.Effect.Len(), late+s.Late.Len()
	}
	if late > rows/4 {
		return b.Slices(1)
	}
	return all
}

// endOfFirst returns the index with which the first of n slices ends.
func (b Batch) endOfFirst(n int) uint64 {
	records := 0
	for _, e := range b.Entries {
		records += e.records
		if n > 1 && records*n >= len(b.Records) {
			return e.Index
		}
	}
	return b.Index()
}

// partition separates the rows of some users from those of the others.
func (f Effect) partition(users map[string]bool) (theirs, others Effect) {
	split := func(r Rows) (Rows, Rows) { return r.Partition(func(i int) bool { return users[r.IDs[i]] }) }
	theirs.Erases, others.Erases = split(f.Erases)
	theirs.Deletes, others.Deletes = split(f.Deletes)
	theirs.Puts, others.Puts = split(f.Puts)
	theirs.Lifts, theirs.Suppressions, theirs.Chunks = f.Lifts, f.Suppressions, f.Chunks // they are written with the cursor
	return theirs, others
}
