package fsm

import "headcount/internal/audience"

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

// Rewritten reports whether an entry above the index after has emptied or replaced a segment of the operands. known is false if
// this replica cannot tell, because it has not applied all those entries itself or has forgotten them. Unlike
// [BacklogReader.Read], Rewritten needs no outbox.
func (m *Machine) Rewritten(after uint64, operands audience.Operands) (rewritten, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	r := &m.mu.state.rewrites
	rewritten = isChangedAfter(r.last, after, operands)
	return rewritten, rewritten || r.last != nil && r.after <= after
}

// isChangedAfter reports whether a segment of the operands has an index above after. last is by title.
func isChangedAfter(last map[string]uint64, after uint64, operands audience.Operands) bool {
	for _, o := range operands {
		if o.Kind == audience.Segment && last[o.Name] > after {
			return true
		}
	}
	if operands.Has(audience.Category) {
		for title, index := range last {
			if index > after && operands.Match(title) {
				return true
			}
		}
	}
	return false
}
