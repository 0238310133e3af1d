package fsm

import (
	"slices"

	"headcount/fsm/internal/table"
	"headcount/internal/audience"
)

// holdingsPerLock is how many users are looked up before Apply gets its turn: some tens of microseconds.
const holdingsPerLock = 256

// Holdings returns which of the segments each user is in, and whether each membership lasts beyond the Unix time horizon.
// owned is false, and the result incomplete, if a split has given one of the users to another shard. Entries may be applied
// between one user and another.
//
// Expiry is judged at the Unix time at, even if later reads have passed that time. So a replica that has all writes up to
// that time never takes a membership for expired because it lacks a later renewal.
func (m *Machine) Holdings(at, horizon int64, users []UserHash, titles []string) (_ audience.Holdings, owned bool) {
	held := audience.NewHoldings(len(users), len(titles))
	for first := 0; first < len(users); first += holdingsPerLock {
		some := users[first:min(first+holdingsPerLock, len(users))]
		add := func(user, title int, expiry int64) { held.Add(first+user, title, expiry > horizon) }
		if !m.visitHoldings(at, some, titles, add) {
			return held, false
		}
	}
	return held, true
}

func (m *Machine) visitHoldings(at int64, users []UserHash, titles []string, visit func(user, title int, expiry int64)) (owned bool) {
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
				visit(i, title, st.expiryOf(x.Bucket))
			}
		}
	}
	return true
}
