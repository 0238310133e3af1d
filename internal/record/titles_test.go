package record

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestTitlesHaveExactlyTheirMembers(t *testing.T) {
	candidates := []string{"", "a", "a b", "ab", "abc", "b", "optout", "optout2", "opt", "z", "ü"}
	random := rand.New(rand.NewPCG(1, 0))
	for range 500 {
		members := slices.DeleteFunc(slices.Clone(candidates[1:]), func(string) bool { return random.IntN(2) == 0 })
		set := TitlesOf(members...)
		for _, title := range candidates {
			if set.Has(title) != slices.Contains(members, title) {
				t.Fatalf("%v has %q: %v", set, title, set.Has(title))
			}
		}
	}
}
