package fsm

import (
	"math/bits"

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
	byOperand []table.Set
	results   []*userSet // by the depth of the term
}

func newUserSets(operands int) userSets { return userSets{byOperand: make([]table.Set, operands)} }

// unite adds the users of one operand to those of another.
func (u *userSets) unite(to, from, users int) {
	for i, word := range (*userSet)(&u.byOperand[from]).of(users) {
		u.byOperand[to][i] |= word
	}
}

// evaluate returns the users of a term. The set is valid until the next call.
func (u *userSets) evaluate(t audience.Term, users int) *userSet { return u.evaluateAt(0, t, users) }

func (u *userSets) evaluateAt(depth int, t audience.Term, users int) *userSet {
	if t.Op == audience.Member {
		return (*userSet)(&u.byOperand[t.Operand])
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
