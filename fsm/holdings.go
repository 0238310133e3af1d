package fsm

import (
	"slices"

	"headcount/fsm/internal/table"
	"headcount/internal/audience"
)

// holdingsPerLock is how many users are looked up before Apply gets its turn: some tens of microseconds.
const holdingsPerLock = 256

// Holdings returns which of the operands each user is in, and whether that lasts beyond the Unix time horizon.
// owned is false, and the result incomplete, if a split has given one of the users to another shard. Entries may be applied
// between one user and another.
//
// Expiry is judged at the Unix time at, even if later reads have passed that time. So a replica that has all writes up to
// that time never takes a membership for expired because it lacks a later renewal.
func (m *Machine) Holdings(at, horizon int64, users []UserHash, named *audience.Matcher) (_ audience.Holdings, owned bool) {
	held := audience.NewHoldings(len(users), len(named.Operands))
	for first := 0; first < len(users); first += holdingsPerLock {
		some := users[first:min(first+holdingsPerLock, len(users))]
		add := func(user, narrowest int, expiry int64) {
			for operand := range named.Outwards(narrowest) {
				held.Add(first+user, operand, expiry > horizon)
			}
		}
		if !m.visitHoldings(at, some, named, add) {
			return held, false
		}
	}
	for _, one := range samplesOf(m.config.HashKey, named.Operands) {
		for user, hash := range users {
			if key, _ := hash.key(); one.Has(key) {
				held.Add(user, one.operand, true)
			}
		}
	}
	return held, true
}

// visitHoldings visits the users' memberships in the segments of some operands, each with its narrowest operand.
func (m *Machine) visitHoldings(at int64, users []UserHash, named *audience.Matcher, visit func(user, narrowest int, expiry int64)) (owned bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	ended := max(st.endedBucket(at), st.watermark)
	narrowest := st.narrowestOf(named)
	var row []table.Membership
	return st.visitUsers(users, func(user int, key table.Key) {
		row = st.tableOf(key).AppendRow(row[:0], key)
		for _, x := range row {
			if s := st.segmentOf(x, ended); s != nil {
				visit(user, narrowest(s), st.expiryOf(x.Bucket))
			}
		}
	})
}

// narrowestOf returns [audience.Matcher.Narrowest] for segments. Without categories, that reads no title.
func (st *state) narrowestOf(named *audience.Matcher) func(*segment) int {
	if named.Operands.Has(audience.Category) {
		return func(s *segment) int { return named.Narrowest(s.title) }
	}
	asked := make([]*segment, len(named.Operands))
	for operand, own := range st.segmentsOf(named) {
		if own != nil {
			asked[operand] = own[0]
		}
	}
	return func(s *segment) int { return slices.Index(asked, s) }
}

// Expiries returns until when each user is in the segment with the same index, or 0. See [Machine.Holdings] for at and owned.
func (m *Machine) Expiries(at int64, users []UserHash, titles []string) (_ []int64, owned bool) {
	expiries := make([]int64, len(users))
	for first := 0; first < len(users); first += holdingsPerLock {
		end := min(first+holdingsPerLock, len(users))
		if !m.fillExpiries(at, users[first:end], titles[first:end], expiries[first:end]) {
			return expiries, false
		}
	}
	return expiries, true
}

func (m *Machine) fillExpiries(at int64, users []UserHash, titles []string, expiries []int64) (owned bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	ended := max(st.endedBucket(at), st.watermark)
	var found table.Place
	return st.visitUsers(users, func(user int, key table.Key) {
		s := st.segments[titles[user]]
		if s == nil {
			return
		}
		if st.tableOf(key).Find(&found, key, s.number); st.segmentOf(found.Membership, ended) != nil {
			expiries[user] = st.expiryOf(found.Bucket)
		}
	})
}

// visitUsers calls visit for each user, once the user's row is on its way into the processor's cache. It stops, and reports
// false, at a user whom a split has given away.
func (st *state) visitUsers(users []UserHash, visit func(user int, key table.Key)) (owned bool) {
	var some [prefetchMax]table.Key
	for first := 0; first < len(users); first += prefetchMax {
		keys := some[:min(prefetchMax, len(users)-first)]
		for i := range keys {
			keys[i], _ = users[first+i].key()
		}
		st.prefetchRows(keys)
		for i, key := range keys {
			if !st.lineage.had(key, len(st.lineage.cuts)) {
				return false
			}
			visit(first+i, key)
		}
	}
	return true
}
