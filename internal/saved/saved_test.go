package saved

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/internal/audience"
)

func catalogOf(n int, q func() string, description string) *Catalog {
	all := make([]Definition, n)
	for i := range all {
		all[i] = Definition{Name: fmt.Sprintf("a%04d", i), Q: q(), Description: description, Created: 1, Defined: 2, Revision: 3}
	}
	return NewCatalog(3, all)
}

func TestAUserIsInTheAudiencesThatIncludeThem(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	title := func() string { return fmt.Sprint("s", r.IntN(150)) }
	forms := []string{"%s OR %s OR %s", "NOT %s AND (%s OR %s)", "%s AND %s OR %s", "NOT (NOT %s OR %s AND %s)", "%s* AND NOT %s* OR %s AND SAMPLE(50%%, in)", "%s* AND NOT %s OR %s* AND SAMPLE(50%%, out)"}
	c := catalogOf(200, func() string { return fmt.Sprintf(forms[r.IntN(len(forms))], title(), title(), title()) }, "")
	for segments := range 100 {
		titles := []string{"unnamed"}
		for range segments {
			titles = append(titles, title())
		}
		inSample := func(o audience.Operand) bool { return o.Kind == audience.Sample && o.Name == "in" }
		want := slices.DeleteFunc(slices.Clone(c.Audiences), func(a *Audience) bool {
			return !a.Expr.Root.Includes(func(i int) bool {
				return inSample(a.Expr.Operands[i]) || slices.ContainsFunc(titles, a.Expr.Operands[i].Matches)
			})
		})
		if got := c.Of(slices.Values(titles), inSample); !slices.Equal(got, want) {
			t.Fatalf("a user of %v is in %d audiences, want %d", titles, len(got), len(want))
		}
	}
}

func TestAFullCatalogTakesChangesButNoAdditions(t *testing.T) {
	for _, full := range []struct {
		audiences            int
		q, description, want string
	}{
		{AudiencesMax, "a", "", "delete one first"},
		{TitlesMax / 200, "a" + strings.Repeat(" OR a", 199), "", "titles together"},
		{87, "a", strings.Repeat("<", 1000), "bytes together"},
	} {
		c := catalogOf(full.audiences, func() string { return full.q }, full.description)
		if _, err := c.Check(Definition{Name: "new", Q: full.q, Description: full.description}); err == nil || !strings.Contains(err.Error(), full.want) {
			t.Errorf("an addition: %v, want %q", err, full.want)
		}
		for q, defined := range map[string]uint64{"(" + full.q + ")": 2, "b": 0} {
			if d, err := c.Check(Definition{Name: "a0000", Q: q, Description: full.description}); err != nil || d.Created != 1 || d.Defined != defined || d.Revision != 0 {
				t.Errorf("a change to %.10s: revisions %d, %d, %d; %v", q, d.Created, d.Defined, d.Revision, err)
			}
		}
	}
}

func TestOnlyNewSegmentsCountAgainstTheirBound(t *testing.T) {
	n := 0
	c := catalogOf(SegmentsMax/10, func() string {
		n++
		return strings.ReplaceAll("a# OR b# OR c# OR d# OR e# OR f# OR g# OR h# OR i# OR j#", "#", fmt.Sprint(n))
	}, "")
	for q, want := range map[string]string{"a1": "<nil>", "new": "different segments", "a1" + strings.Repeat(" ", ExpressionBytesMax): "expression is longer"} {
		if _, err := c.Check(Definition{Name: "new", Q: q}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.5q: %v, want %s", q, err, want)
		}
	}
}

func TestSamplesHaveABoundOfTheirOwn(t *testing.T) {
	n := 0
	c := catalogOf(SamplesMax, func() string {
		n++
		return fmt.Sprintf("a AND SAMPLE(1%%, n%d)", n)
	}, "")
	for q, want := range map[string]string{"b AND NOT SAMPLE(1%, n1)": "<nil>", "a AND SAMPLE(2%, n1)": "different samples"} {
		if _, err := c.Check(Definition{Name: "new", Q: q}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", q, err, want)
		}
	}
}
