package fsm

import (
	"slices"

	"headcount/fsm/internal/hints"
	"headcount/fsm/internal/table"
)

// The index of a segment may have a hint for every membersPerHint memberships of the shard, and at least hintsMin. That is
// about where reading its leaves takes a tenth of the time of reading all.
const hintsMin = 1 << 16

var membersPerHint int64 = 1536 // tests lower it

func hintsMaxFor(members int64) int { return int(max(hintsMin, members/membersPerHint)) }

// fitIndexes adjusts the size limit of the indexes to the shard's size. Whenever the limit has grown by a quarter, the sweep
// builds the indexes of the segments that now fit.
func (st *state) fitIndexes() {
	bound := hintsMaxFor(st.members)
	st.hints.ListMax, st.hintsTried = bound, max(hintsMin, min(st.hintsTried, bound))
	if bound < st.hintsTried+st.hintsTried/4 {
		return
	}
	st.hintsTried = bound
	if slices.ContainsFunc(st.numbered, func(s *segment) bool { return s != nil && s.index.missing && s.stored <= int64(bound) }) {
		st.sweep.wanted, st.sweep.clean = true, !st.sweep.hasGarbage()
	}
}

// segmentIndex says in which leaves of the table the members of a small segment are, so that an audience of small
// segments needs no scan of the whole table. It has a hint, the first 32 bits of the key, for every member.
//
// Hints are only added. One that is stale or repeated costs a reader a leaf, and changes no result. The sweep makes
// the list anew when there are many such. The zero value is the index of an empty segment.
type segmentIndex struct {
	list       hints.List
	missing    bool // the segment has outgrown it
	rebuilding bool
	rebuilt    hints.List // what the sweep has visited, and what was added since it began
}

func hintOf(k table.Key) uint32 { return uint32(k.First() >> 32) }

// firstOf returns the first bits of a key that is in the same leaf as those with this hint.
func firstOf(hint uint32) uint64 { return uint64(hint) << 32 }

// expect spares an empty segment the index that it would outgrow with so many members.
func (x *segmentIndex) expect(m *hints.Memory, members int64) { x.missing = members > int64(m.ListMax) }

// add takes note of a new member.
func (x *segmentIndex) add(m *hints.Memory, k table.Key) {
	if x.list.Len() >= m.ListMax {
		x.list.Clear(m)
		x.missing = true
	}
	if !x.missing {
		x.list.Add(m, hintOf(k))
	}
	x.visit(m, k)
}

// addAll is add for the hints of many members, while no new list is being made.
func (x *segmentIndex) addAll(m *hints.Memory, added []uint32) {
	if x.missing || x.list.Len()+len(added) > m.ListMax {
		x.abandon(m)
		return
	}
	for _, hint := range added {
		x.list.Add(m, hint)
	}
}

// isStale reports whether a segment with so many members should get a new index.
func (x *segmentIndex) isStale(m *hints.Memory, members int64) bool {
	if x.missing {
		return members <= int64(m.ListMax)*3/4
	}
	return int64(x.list.Len()) > members+members/4+32
}

// visit takes note of a member for the new list, if one is being made.
func (x *segmentIndex) visit(m *hints.Memory, k table.Key) {
	switch {
	case !x.rebuilding:
	case x.rebuilt.Len() < m.ListMax:
		x.rebuilt.Add(m, hintOf(k))
	default:
		x.rebuilt.Clear(m)
		x.rebuilding = false
	}
}

// finish puts the new list in place, if one was made.
func (x *segmentIndex) finish(m *hints.Memory) {
	if x.rebuilding {
		x.list.Clear(m)
		*x = segmentIndex{list: x.rebuilt}
	}
}

// abandon frees the index.
func (x *segmentIndex) abandon(m *hints.Memory) {
	x.list.Clear(m)
	x.rebuilt.Clear(m)
	*x = segmentIndex{missing: true}
}
