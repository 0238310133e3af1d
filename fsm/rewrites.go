package fsm

import "slices"

// rewritesMax is more titles than a nightly import replaces, with their drafts, while one download lasts.
const rewritesMax = 1 << 14

// rewrites remembers when segments were last emptied or replaced. It is no part of the replicated state: a replica knows
// only the entries that it has applied itself.
type rewrites struct {
	after uint64            // it knows all later entries
	last  map[string]uint64 // by title: the index; nil until an entry is applied
}

// prepare is called before each entry, with the index of the one before.
func (r *rewrites) prepare(applied uint64) {
	if r.last == nil || len(r.last) > rewritesMax {
		*r = rewrites{applied, make(map[string]uint64)}
	}
}

func (r *rewrites) note(index uint64, record *Record) {
	r.last[string(record.Segment)] = index
	if record.Op != OpEmpty {
		r.last[string(record.With)] = index
	}
}

// Rewritten reports whether an entry above the index after has emptied or replaced one of the segments. known is false if
// this replica cannot tell, because it has not applied all those entries itself or has forgotten them. Unlike
// [BacklogReader.Read], Rewritten needs no outbox.
func (m *Machine) Rewritten(after uint64, titles []string) (rewritten, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	r := &m.mu.state.rewrites
	rewritten = slices.ContainsFunc(titles, func(title string) bool { return r.last[title] > after })
	return rewritten, rewritten || r.last != nil && r.after <= after
}
