package fitness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestSuccessors(t *testing.T) {
	for name, c := range map[string]struct {
		leader Grade
		a, b   Voter
		want   string
	}{
		"a fit leader stays":                {Fit, Voter{}, Voter{}, ""},
		"so does a recovering one":          {Recovering, Voter{}, Voter{}, ""},
		"a drained one never resigns":       {Drained, Voter{}, Voter{}, "a b"},
		"a slow one does":                   {Slow, Voter{}, Voter{}, "a b or resign"},
		"and a distant one":                 {Distant, Voter{}, Voter{}, "a b or resign"},
		"unless its vote is needed":         {Distant, Voter{}, Voter{Grade: Unable}, "a"},
		"the fittest is taken":              {NoPostgres, Voter{Grade: Drained}, Voter{Grade: Recovering}, "b"},
		"a drained voter, if no other":      {Slow, Voter{Grade: Drained}, Voter{Excluded: true}, "a or resign"},
		"all are drained":                   {Drained, Voter{Grade: Drained}, Voter{Grade: Drained}, ""},
		"none has caught up":                {Slow, Voter{Behind: true}, Voter{Behind: true}, ""},
		"the majority needs the slow one":   {VerySlow, Voter{}, Voter{Grade: Unable}, ""},
		"the majority needs the drained":    {Drained, Voter{}, Voter{Grade: Unable}, "a"},
		"all were slow while they led":      {Slow, Voter{Grade: Recovering}, Voter{Grade: Recovering}, ""},
		"the same, but writes fail":         {VerySlow, Voter{Grade: Recovering}, Voter{Grade: Recovering, Behind: true}, "a or resign"},
		"one that stops takes what is left": {Unable, Voter{Grade: VerySlow}, Voter{Grade: Unable}, "a"},
	} {
		c.a.ID, c.b.ID = "a", "b"
		got, mayResign := Successors(c.leader, []Voter{c.a, c.b})
		if mayResign {
			got = append(got, "or resign")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// Whatever the grades, a leadership comes to rest, and not on a very slow node that a majority can do without.
func TestALeadershipComesToRest(t *testing.T) {
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 0))
		voters, quick := make([]Voter, 1+random.IntN(7)), 0
		for i := range voters {
			voters[i] = Voter{ID: fmt.Sprint(i), Grade: Grade(random.IntN(int(Unable))), Behind: random.IntN(4) == 0}
			if !voters[i].Grade.IsSlow() {
				quick++
			}
		}
		for moves := 0; ; moves++ {
			next, _ := Successors(voters[0].Grade, voters[1:])
			if len(next) == 0 {
				break
			}
			if moves == 2 {
				t.Fatalf("seed %d: it moves a third time among %+v", seed, voters)
			}
			at := slices.IndexFunc(voters, func(v Voter) bool { return v.ID == next[0] })
			voters[0], voters[at] = voters[at], voters[0]
		}
		if voters[0].Grade == VerySlow && 2*quick > len(voters) {
			t.Fatalf("seed %d: it stays with the first of %+v", seed, voters)
		}
	}
}
