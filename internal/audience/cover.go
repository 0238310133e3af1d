package audience

import "slices"

// Cover returns the numbers of some segments and categories, such that every user of the audience is in at least one of them.
// Where there is a choice, it takes those with fewer users: `vip AND news` is covered by the smaller of the two.
func (e Expr) Cover(size func(operand int) int64) []int {
	c, _ := e.cover(e.Root, false, size) // Parse refuses an expression that has none
	slices.Sort(c.operands)
	return slices.Compact(c.operands)
}

type cover struct {
	operands []int
	users    int64
}

// cover covers a term, or its negation. That is impossible if it may include users who are in no segment.
func (e Expr) cover(t Term, negated bool, size func(int) int64) (c cover, ok bool) {
	switch t.Op {
	case Member:
		return cover{[]int{t.Operand}, size(t.Operand)}, !negated && !e.isSample(t)
	case Not:
		return e.cover(t.Args[0], !negated, size)
	}
	isUnion := (t.Op == Or) != negated
	for _, arg := range t.Args {
		switch part, covered := e.cover(arg, negated, size); {
		case isUnion && !covered:
			return cover{}, false
		case isUnion:
			c, ok = cover{append(c.operands, part.operands...), c.users + part.users}, true
		case covered && (!ok || part.users < c.users):
			c, ok = part, true
		}
	}
	return c, ok
}

func (e Expr) isSample(t Term) bool { return t.Op == Member && e.Operands[t.Operand].Kind == Sample }

// isBounded reports whether all users of a term are in a segment.
func (e Expr) isBounded(t Term) bool {
	_, covered := e.cover(t, false, func(int) int64 { return 0 })
	return covered
}

// firstUnbounded finds the NOT or the sample to blame in a term that is not bounded. It returns how many NOTs and samples come
// before it.
func (e Expr) firstUnbounded(t Term) (before int) {
	if t.Op == Not {
		return 0
	}
	for _, arg := range t.Args {
		if !e.isBounded(arg) {
			return before + e.firstUnbounded(arg)
		}
		before += e.notsAndSamples(arg)
	}
	return before
}

func (e Expr) notsAndSamples(t Term) (n int) {
	if t.Op == Not || e.isSample(t) {
		n++
	}
	for _, arg := range t.Args {
		n += e.notsAndSamples(arg)
	}
	return n
}
