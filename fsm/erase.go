package fsm

import "headcount/fsm/internal/table"

// Ended describes the memberships that one erasure has ended. It is not replicated: each replica that applies the erasure
// computes it, and keeps it beside the statuses of the batch. So it survives a change of leader, but is not in snapshots.
type Ended struct {
	Memberships int    // how many counted memberships ended, without those in the drafts of uploads
	Excluded    string // the first, in sort order, of their titles that an audience excludes; "": there is none
}

// NoteExcluded sets the function that an erasure calls to learn whether an audience excludes a title: see [Ended.Excluded].
// isExcluded runs under the machine's lock. Call NoteExcluded before the first entry is applied.
func (m *Machine) NoteExcluded(isExcluded func(title string) bool) { m.isExcluded = isExcluded }

// Ended returns an [Ended] for each record of the batch whose status is [Erased], in the order of the records. It returns nil
// if this replica has not applied the batch itself, or if the batch is not the last of its origin.
func (m *Machine) Ended(b Batch) []Ended {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if st := m.mu.state; st.seen(b) == Repeated {
		return st.origins[b.Origin].ended
	}
	return nil
}

// erase ends the user's memberships.
func (st *state) erase(k table.Key) Status {
	if st.order != nil {
		st.order.Mark(orderKey(k, nil))
	}
	var ended Ended
	st.tableOf(k).RemoveOfUser(k, func(x table.Membership) bool {
		s := st.segmentOf(x, st.watermark)
		if s == nil {
			return false
		}
		if x.Bucket > st.current && !st.drafts[s.title] {
			ended.add(s.title, st.isExcluded)
		}
		st.end(s, x)
		return true
	})
	st.ended = append(st.ended, ended)
	for _, up := range st.uploads {
		up.tally.Erasures++
		st.addTombstone(up.erased, k)
	}
	return Erased
}

func (e *Ended) add(title string, isExcluded func(string) bool) {
	e.Memberships++
	if (e.Excluded == "" || title < e.Excluded) && isExcluded != nil && isExcluded(title) {
		e.Excluded = title
	}
}
