package fsm

import (
	"math/bits"

	"headcount/fsm/internal/hints"
	"headcount/fsm/internal/table"
	"headcount/internal/audience"
)

// userSet has a bit for each user of the leaves of one step of a scan.
type userSet table.Set

// of returns the words that hold the bits of so many users.
func (s *userSet) of(users int) []uint64 { return s[:(users+63)/64] }

func (s *userSet) count(users int) (n int64) {
	for _, word := range s.of(users) {
		n += int64(bits.OnesCount64(word))
	}
	return n
}

// userSets evaluates terms, 64 users at a time. The bits after the last user stand for users who are in no segment,
// and so in no audience.
type userSets struct {
	bySegment []table.Set // by the index of the title
	results   []*userSet  // by the depth of the term
}

func newUserSets(titles int) userSets { return userSets{bySegment: make([]table.Set, titles)} }

// evaluate returns the users of a term. The set is valid until the next call.
func (u *userSets) evaluate(t audience.Term, users int) *userSet { return u.evaluateAt(0, t, users) }

func (u *userSets) evaluateAt(depth int, t audience.Term, users int) *userSet {
	if t.Op == audience.Member {
		return (*userSet)(&u.bySegment[t.Title])
	}
	if depth == len(u.results) {
		u.results = append(u.results, new(userSet))
	}
	// By De Morgan's laws, all three are an OR whose arguments and result may be inverted.
	var invertArgs, invertResult uint64
	if t.Op == audience.And {
		invertArgs = ^uint64(0)
	}
	if t.Op != audience.Or {
		invertResult = ^uint64(0)
	}
	result := u.results[depth].of(users)
	clear(result)
	for _, arg := range t.Args {
		for i, word := range u.evaluateAt(depth+1, arg, users).of(users) {
			result[i] |= word ^ invertArgs
		}
	}
	for i := range result {
		result[i] ^= invertResult
	}
	return u.results[depth]
}

// cover is some segments that have all users of a term between them, and how many hints their indexes have.
type cover struct {
	segments []*segment
	hints    int64
}

func (c cover) copyHints(from *hints.Memory) []uint32 {
	all := make([]uint32, 0, c.hints)
	for _, s := range c.segments {
		all = s.index.list.AppendTo(from, all)
	}
	return all
}

// noCover stands for the whole table. Its cost is above that of any cover, and a sum of such does not overflow.
var noCover = cover{hints: 1 << 40}

// coverOf returns the cheapest cover of a term, or of its negation. segments is by title, with nil for one that does
// not exist.
func coverOf(t audience.Term, negated bool, segments []*segment) cover {
	switch {
	case t.Op == audience.Not:
		return coverOf(t.Args[0], !negated, segments)
	case t.Op == audience.Member:
		s := segments[t.Title]
		if negated || s != nil && s.index.missing {
			return noCover
		}
		if s == nil {
			return cover{}
		}
		return cover{[]*segment{s}, int64(s.index.list.Len())}
	case (t.Op == audience.And) != negated: // an intersection lies within each of its parts
		best := noCover
		for _, arg := range t.Args {
			if c := coverOf(arg, negated, segments); c.hints < best.hints {
				best = c
			}
		}
		return best
	}
	var all cover
	for _, arg := range t.Args {
		c := coverOf(arg, negated, segments)
		all = cover{append(all.segments, c.segments...), all.hints + c.hints}
	}
	return all
}
