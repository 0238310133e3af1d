package audience

// Includes reports whether a user is among the users of the term. in says whether the user is in a segment, by its index into
// [Expr.Titles].
func (t Term) Includes(in func(title int) bool) bool {
	switch t.Op {
	case Member:
		return in(t.Title)
	case Not:
		return !t.Args[0].Includes(in)
	}
	decisive := t.Op == Or
	for _, arg := range t.Args {
		if arg.Includes(in) == decisive {
			return decisive
		}
	}
	return !decisive
}

// inNone is a user who is in no segment.
func inNone(int) bool { return false }

// firstUnboundedNot finds the NOT to blame in a term that includes users who are in no segment. It returns how many
// NOTs come before it.
func (t Term) firstUnboundedNot() (before int) {
	if t.Op == Not {
		return 0
	}
	for _, arg := range t.Args {
		if arg.Includes(inNone) {
			return before + arg.firstUnboundedNot()
		}
		before += arg.nots()
	}
	return before
}

func (t Term) nots() (n int) {
	if t.Op == Not {
		n++
	}
	for _, arg := range t.Args {
		n += arg.nots()
	}
	return n
}
