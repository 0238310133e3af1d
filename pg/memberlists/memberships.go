package memberlists

import (
	"math"
	"slices"

	"headcount/internal/audience"
)

// memberships are one user's rows in the segments of an expression.
type memberships struct {
	named   *audience.Matcher
	samples []int // the operands that have no rows
	horizon int64

	expiries []int64 // by operand: the latest; 0: no member
	lasting  []int64 // by operand: how many rows last beyond the horizon
	ends     []int64 // the expiries of all rows
}

func newMemberships(named *audience.Matcher, horizon int64) *memberships {
	m := &memberships{named: named, horizon: horizon, expiries: make([]int64, len(named.Operands)), lasting: make([]int64, len(named.Operands))}
	for i, o := range named.Operands {
		if o.Kind == audience.Sample {
			m.samples = append(m.samples, i)
		}
	}
	return m
}

// load takes those rows of a user that count, and the user's samples from memory.
func (m *memberships) load(rows []row, counts func(row) bool, inMemory func(operand int) bool) {
	clear(m.expiries)
	clear(m.lasting)
	m.ends = m.ends[:0]
	for _, r := range rows {
		if counts(r) {
			m.add(r)
		}
	}
	for _, sample := range m.samples {
		if inMemory(sample) {
			m.expiries[sample] = math.MaxInt64
		}
	}
}

func (m *memberships) add(r row) {
	m.ends = append(m.ends, r.expiry)
	for operand := range m.named.Outwards(r.operand) {
		m.expiries[operand] = max(m.expiries[operand], r.expiry)
		if r.expiry > m.horizon {
			m.lasting[operand]++
		}
	}
}

// until reports whether the user is among the users of a term, and at which expiry that first ends.
func (m *memberships) until(t audience.Term) (end int64, included bool) {
	includedAfter := func(at int64) bool { return t.Includes(func(operand int) bool { return m.expiries[operand] > at }) }
	if !includedAfter(0) {
		return 0, false
	}
	slices.Sort(m.ends)
	// Such an expiry exists, because no audience includes users who are in none of its segments.
	return m.ends[slices.IndexFunc(m.ends, func(at int64) bool { return !includedAfter(at) })], true
}
