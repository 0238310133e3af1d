package fsm

import (
	"slices"

	"headcount/fsm/internal/hints"
	"headcount/internal/audience"
)

// indexes chooses the indexes of segments that a scan follows. It is valid while the machine's lock is held.
type indexes struct {
	memory   *hints.Memory
	hintsMax int64
	segments [][]*segment // by operand
	hints    []int64      // by operand: of all its segments; at least those of [noCover] if one has no index
}

func (st *state) indexesOf(operands audience.Operands, segments [][]*segment) indexes {
	x := indexes{st.hints, int64(st.scanHintsMax()), segments, make([]int64, len(operands))}
	for i, o := range operands {
		if o.Kind == audience.Sample || slices.ContainsFunc(segments[i], func(s *segment) bool { return s.index.missing }) {
			x.hints[i] = noCover.hints
		}
		for _, s := range segments[i] {
			x.hints[i] += int64(s.index.list.Len())
		}
	}
	return x
}

// cover is some operands that have all users of a term between them, and how many hints their indexes have.
type cover struct {
	operands []int
	hints    int64
}

// noCover stands for the whole table. Its cost is above that of any cover, and a sum of such does not overflow.
var noCover = cover{hints: 1 << 40}

// coverAll returns a cover of all users of some terms, if following its indexes is worthwhile.
func (x indexes) coverAll(terms []audience.Term) (c cover, ok bool) {
	c = x.cover(audience.Term{Op: audience.Or, Args: terms}, false)
	return c, c.hints <= x.hintsMax
}

// cover returns the cheapest cover of a term, or of its negation.
func (x indexes) cover(t audience.Term, negated bool) cover {
	switch {
	case t.Op == audience.Not:
		return x.cover(t.Args[0], !negated)
	case t.Op == audience.Member && negated:
		return noCover
	case t.Op == audience.Member:
		return cover{[]int{t.Operand}, x.hints[t.Operand]}
	case (t.Op == audience.And) != negated: // an intersection lies within each of its parts
		best := noCover
		for _, arg := range t.Args {
			if c := x.cover(arg, negated); c.hints < best.hints {
				best = c
			}
		}
		return best
	}
	var all cover
	for _, arg := range t.Args {
		c := x.cover(arg, negated)
		all = cover{append(all.operands, c.operands...), all.hints + c.hints}
	}
	return all
}

// filterHintsMax is how many hints of another segment cost as much as the leaf of one.
const filterHintsMax = 32

// filtersFor returns further covers of an intersection, if they can spare more leaves than their hints cost.
func (x indexes) filtersFor(terms []audience.Term, chosen cover) (filters []cover) {
	if len(terms) != 1 || terms[0].Op != audience.And {
		return nil
	}
	room := min(filterHintsMax*chosen.hints, x.hintsMax-chosen.hints)
	for _, arg := range terms[0].Args {
		if c := x.cover(arg, false); c.hints <= room && !slices.Equal(c.operands, chosen.operands) {
			filters, room = append(filters, c), room-c.hints
		}
	}
	return filters
}

func (x indexes) copyHints(c cover) []uint32 {
	all := make([]uint32, 0, c.hints)
	for _, operand := range c.operands {
		for _, s := range x.segments[operand] {
			all = s.index.list.AppendTo(x.memory, all)
		}
	}
	return all
}
