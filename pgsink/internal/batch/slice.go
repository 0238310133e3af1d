package batch

import (
	"hash/maphash"

	"headcount/fsm"
	"headcount/pg/feed"
)

// Slice is a run of entries for one flush.
type Slice struct {
	Index      uint64 // of its last entry
	OutboxRows int
	Effect     Effect
	Steps      []feed.Step
	Changes    []Change
	Late       map[Key]bool // the rows of the effect that must wait for an earlier slice
	Recurring  map[Key]bool // its other rows whose users are in an earlier slice
}

func (b Batch) fold() Slice {
	return Slice{Index: b.Index(), OutboxRows: b.OutboxRows(), Effect: Fold(b.Records), Steps: b.Steps(), Changes: b.Changes()}
}

// Slices cuts a batch without changes of whole segments into up to n slices of about the same size. It returns a single slice
// if that slice has fewer rows than the slices would write one after the other. now is the cluster's time.
func (b Batch) Slices(n int, now int64) []Slice {
	if n == 1 {
		return []Slice{b.fold()}
	}
	var all []Slice
	before := footprint{keys: make(map[uint64]bool, len(b.Records)), users: make(map[uint64]bool, len(b.Records))}
	late, earlyMax := 0, 0
	for rest := b.foldRenewals(now); !rest.IsEmpty(); n-- {
		var first Batch
		first, rest = rest.Cut(rest.endOfFirst(n))
		s := first.fold()
		s.Late, s.Recurring = before.conflicts(s.Effect)
		before.add(s.Effect)
		all = append(all, s)
		late += len(s.Late)
		earlyMax = max(earlyMax, s.Effect.Len()-len(s.Late))
	}
	if len(all) > 1 && earlyMax+late >= len(before.keys) {
		return []Slice{b.fold()}
	}
	return all
}

// foldRenewals merges each put into the previous put of the same membership, unless that put has expired or was removed in
// between. A membership that recurs is then written once, by the first slice that has it. Its row may thus get a later expiry
// ahead of the cursor, which gives no event, alters no list, and does no harm if it is done again.
func (b Batch) foldRenewals(now int64) Batch {
	folded := Batch{Records: make([]fsm.Record, 0, len(b.Records))}
	last := make(map[uint64]int, len(b.Records)) // positions in folded.Records, by the hash of the key
	lastErase := make(map[string]int)            // likewise, by ID
	for e, records := range b.All() {
		begin := len(folded.Records)
		for _, r := range records {
			key := Key{Text(r.ID), Text(r.Segment)}
			_, hash := key.hashes()
			if at, recurs := last[hash]; recurs && r.Op == fsm.OpPut && at >= lastErase[key.ID] && sameKey(&r, &folded.Records[at]) {
				if earlier := &folded.Records[at]; earlier.Op == fsm.OpPut && earlier.Expiry > max(now, e.Time) {
					earlier.Expiry = max(earlier.Expiry, r.Expiry)
					continue
				}
			}
			if r.Op == fsm.OpErase {
				lastErase[key.ID] = len(folded.Records)
			}
			last[hash] = len(folded.Records)
			folded.Records = append(folded.Records, r)
		}
		e.records = len(folded.Records) - begin
		folded.Entries = append(folded.Entries, e)
	}
	return folded
}

var seed = maphash.MakeSeed()

// hashes returns the hashes of the user and of the whole key. They are equal for an erasure. A map of hashes takes a third of the time
// of a map of strings.
func (k Key) hashes() (user, key uint64) {
	user = maphash.String(seed, k.ID)
	if k.Segment == "" {
		return user, user
	}
	return user, user + 31*maphash.String(seed, k.Segment)
}

// footprint has the hashes of what some slices write. Two keys with one hash only make a row wait that need not.
type footprint struct{ keys, users map[uint64]bool }

func (f footprint) add(e Effect) {
	for _, rows := range e.InOrder() {
		for i := range rows.IDs {
			user, key := rows.Key(i).hashes()
			f.keys[key], f.users[user] = true, true
		}
	}
}

// conflicts returns [Slice.Late] and [Slice.Recurring] for the next slice. An erasure concerns all rows of its user.
func (f footprint) conflicts(e Effect) (late, recurring map[Key]bool) {
	late, recurring = make(map[Key]bool), make(map[Key]bool)
	for _, rows := range e.InOrder() {
		for i, id := range rows.IDs {
			key, erasure := rows.Key(i), Key{ID: id}
			switch user, hash := key.hashes(); {
			case !f.users[user]:
			case key == erasure || late[erasure] || f.keys[user] || f.keys[hash]:
				late[key] = true
			default:
				recurring[key] = true
			}
		}
	}
	return late, recurring
}

// endOfFirst returns the index with which the first of n slices ends.
func (b Batch) endOfFirst(n int) uint64 {
	records := 0
	for _, e := range b.Entries {
		records += e.records
		if records*n >= len(b.Records) && records < len(b.Records) {
			return e.Index
		}
	}
	return b.Index()
}

// Partition separates the rows whose keys are in keys from the other rows. Both results have nothing but rows.
func (f Effect) Partition(keys map[Key]bool) (matching, others Effect) {
	if len(keys) == 0 {
		return Effect{}, Effect{Erases: f.Erases, Deletes: f.Deletes, Puts: f.Puts}
	}
	split := func(r Rows) (Rows, Rows) { return r.Partition(func(i int) bool { return keys[r.Key(i)] }) }
	matching.Erases, others.Erases = split(f.Erases)
	matching.Deletes, others.Deletes = split(f.Deletes)
	matching.Puts, others.Puts = split(f.Puts)
	return matching, others
}
