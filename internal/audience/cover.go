package audience

import "slices"

// Cover returns some of the titles, such that every user of the audience is in at least one of their segments. Where there is a
// choice, it takes the segments with fewer users: `vip AND news` is covered by the smaller of the two.
func (e Expr) Cover(size func(title string) int64) []string {
	c, _ := e.cover(e.Root, false, size) // Parse refuses an expression that has none
	slices.Sort(c.titles)
	return slices.Compact(c.titles)
}

type cover struct {
	titles []string
	users  int64
}

// cover covers a term, or its negation. That is impossible if it includes users who are in no segment.
func (e Expr) cover(t Term, negated bool, size func(string) int64) (c cover, ok bool) {
	switch t.Op {
	case Member:
		title := e.Titles[t.Title]
		return cover{[]string{title}, size(title)}, !negated
	case Not:
		return e.cover(t.Args[0], !negated, size)
	}
	isUnion := (t.Op == Or) != negated
	for _, arg := range t.Args {
		switch part, covered := e.cover(arg, negated, size); {
		case isUnion && !covered:
			return cover{}, false
		case isUnion:
			c, ok = cover{append(c.titles, part.titles...), c.users + part.users}, true
		case covered && (!ok || part.users < c.users):
			c, ok = part, true
		}
	}
	return c, ok
}
