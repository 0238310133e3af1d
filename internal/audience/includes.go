package audience

// Includes reports whether a user is among the users of the term. in says whether the user is in an operand, by its index into
// [Expr.Operands].
func (t Term) Includes(in func(operand int) bool) bool {
	switch t.Op {
	case Member:
		return in(t.Operand)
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
