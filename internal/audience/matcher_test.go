package audience_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/internal/audience"
	"headcount/internal/draft"
)

func TestACategoryHasNoDraft(t *testing.T) {
	everything := audience.Operand{Kind: audience.Category}
	for title, want := range map[string]bool{
		"vip": true, "vip.new-AAAAAAAAAAAAAAAA": true, draft.First().Title("vip"): false, draft.ForResync(): false, "": false,
	} {
		if everything.Matches(title) != want {
			t.Errorf("* matches %q: %v", title, !want)
		}
	}
}

func TestTheMatcherEqualsTryingEachOperand(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	name := func() (name string) {
		for range r.IntN(5) {
			name += string("ab"[r.IntN(2)])
		}
		if r.IntN(10) == 0 {
			return draft.ID{}.Title(name)
		}
		return name
	}
	for range 2000 {
		var operands audience.Operands
		for range r.IntN(12) {
			operands = append(operands, audience.Operand{Kind: audience.Kind(r.IntN(3)), Name: name()})
		}
		operands = operands.Distinct()
		r.Shuffle(len(operands), func(i, j int) { operands[i], operands[j] = operands[j], operands[i] })
		m, title := audience.NewMatcher(operands), name()
		var want []int
		for i, o := range operands {
			if o.Matches(title) {
				want = append(want, i)
			}
		}
		if got := slices.Sorted(m.Matching(title)); !slices.Equal(got, want) {
			t.Fatalf("of %v, %q matches %v, want %v", operands, title, got, want)
		}
		nested := m.Nested()
		for place, operand := range nested {
			if slices.Contains(nested[:place], m.Enclosing(operand)) {
				t.Fatalf("of %v, the nested ones are in the order %v", operands, nested)
			}
		}
	}
}
