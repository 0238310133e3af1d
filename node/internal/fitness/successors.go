package fitness

import (
	"cmp"
	"slices"

	"headcount/internal/wire"
)

// Voter is another voter of a group, as its leader sees it.
type Voter struct {
	ID       string
	Grade    Grade
	Behind   bool // its replica has not caught up
	Excluded bool // it votes, but is not to lead
}

// Successors returns the best voters to which a leader with the given grade should transfer its leadership, or none if it
// should keep leading. mayResign says that the leader should step down even if the transfer fails.
func Successors(leader Grade, others []Voter) (ids []string, mayResign bool) {
	candidates := slices.DeleteFunc(slices.Clone(others), func(v Voter) bool { return v.Excluded || !v.relieves(leader) })
	if len(candidates) == 0 || leader != Unable && !hasQuickMajority(leader, others) {
		return nil, false
	}
	best := slices.MinFunc(candidates, compare)
	for _, v := range candidates {
		if compare(v, best) == 0 {
			ids = append(ids, v.ID)
		}
	}
	return ids, (leader.IsSlow() || leader == Distant) && hasQuickMajority(Unable, others)
}

// relieves reports whether it is worth an election to have the voter lead.
func (v Voter) relieves(leader Grade) bool {
	switch leader {
	case Drained, Distant, NoPostgres:
		return v.Grade < leader && !v.Behind
	case Slow: // if leading is what makes a node slow, the leadership must not go round quickly
		return v.Grade < Slow && v.Grade != Recovering && !v.Behind
	case VerySlow: // under such a leader, all may seem to be behind
		return v.Grade < Slow
	}
	return leader == Unable
}

// hasQuickMajority reports whether a group can do without its slow voters. Otherwise an election takes long, and
// commits are as slow after it.
func hasQuickMajority(leader Grade, others []Voter) bool {
	quick := wire.Flag(leader < Slow)
	for _, v := range others {
		quick += wire.Flag(v.Grade < Slow)
	}
	return 2*int(quick) > len(others)+1
}

func compare(a, b Voter) int {
	return cmp.Or(cmp.Compare(wire.Flag(a.Behind), wire.Flag(b.Behind)), cmp.Compare(a.Grade, b.Grade))
}
