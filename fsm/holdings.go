package fsm

import (
	"slices"

	"headcount/fsm/internal/table"
	"headcount/internal/audience"
)

// holdingsPerLock is how many users are looked up before Apply gets its turn: some tens of microseconds.
const holdingsPerLock = 256

// Holdings says which of the segments each user is in. It reports false if a split has given one of them away.
//
// Expiry is judged at the Unix time at, even if later reads have passed it. A replica that has all writes up to that time
// thus never takes a membership for expired because it lacks a later renewal.
func (m *Machine) Holdings(at int64, users []UserHash, titles []string) (_ audience.Holdings, owned bool) {
	held := audience.NewHoldings(len(users), len(titles))
	for first := 0; first < len(users); first += holdingsPerLock {
		some := users[first:min(first+holdingsPerLock, len(users))]
		if !m.visitHoldings(at, some, titles, func(user, title int) { held.Add(first+user, title) }) {
			return held, false
		}
	}
	return held, true
}

func (m *Machine) visitHoldings(at int64, users []UserHash, titles []string, visit func(user, title int)) (owned bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	ended := max(st.endedBucket(at), st.watermark)
	asked := make([]*segment, len(titles))
	for i, title := range titles {
		asked[i] = st.segments[title]
	}
	var row []table.Membership
	for i, user := range users {
		key, _ := user.key()
		if !st.lineage.had(key, len(st.lineage.cuts)) {
			return false
		}
		row = st.tableOf(key).AppendRow(row[:0], key)
		for _, x := range row {
			s := st.segmentOf(x, ended)
			if title := slices.Index(asked, s); s != nil && title >= 0 {
				visit(i, title)
			}
		}
	}
	return true
}

// Pending counts, for each title, the members at now and the writes after the entry cursor. It returns nil if some of
// those writes have left the outbox, or if it has read rowsMax records before their end. It may read from disk.
func (m *Machine) Pending(now int64, cursor uint64, titles []string, rowsMax int) []audience.Pending {
	pending, byTitle := make([]audience.Pending, len(titles)), make(map[string]*audience.Pending)
	for i, title := range titles {
		pending[i].Members, _ = m.Count(now, []byte(title)) // first, so that every write that it counts is read below
		byTitle[title] = &pending[i]
	}
	var erasures int64
	note := func(e outboxEntry) {
		cursor = e.index
		for r := range e.all() {
			rowsMax--
			switch p := byTitle[string(r.Segment)]; {
			case r.Op == OpErase || r.Op == OpSuppress:
				erasures++
			case r.Op.IsWholeSegment():
				for i, title := range titles {
					pending[i].Rewritten = pending[i].Rewritten || title == string(r.Segment) || title == string(r.With)
				}
			case p != nil && r.Op == OpDelete:
				p.Removals++
			case p != nil:
				p.Additions++
			}
		}
	}
	for last := m.OutboxLast(); cursor < last; {
		if rowsMax <= 0 || !m.visitOutbox(cursor, min(rowsMax, backlogStepRows), note) {
			return nil
		}
	}
	for i := range pending {
		pending[i].Removals += erasures
	}
	return pending
}
