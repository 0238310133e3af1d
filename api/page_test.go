package api

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/node"
)

func TestPagesOfCounts(t *testing.T) {
	town := newTown().members(600, map[string]string{"r1": "u1", "r12": "u1 u2", "r 2": "u1", "R": "u1"})
	s := serve(t, town.members(60, map[string]string{"r120": "u1 u2 u3"}), Options{})
	for query, want := range map[string]string{
		"prefix=r12":               "[{r12 2} {r120 3}]",
		"prefix=r12&at=1760000060": "[{r12 2}]",
		"prefix=r+":                "[{r 2 1}]",
		"prefix=x":                 "[]",
		"prefix=&limit=2":          "[{R 1} {r 2 1}]",
		"after=&limit=2":           "[{R 1} {r 2 1}]",
		"after=r%202&limit=2":      "[{r1 1} {r12 2}]",
		"prefix=r1&after=r11":      "[{r12 2} {r120 3}]",
		"after=r120":               "[]",
		"limit=2":                  "[{r120 3} {r12 2}]",
	} {
		var got []node.SegmentCount
		if s.do(t, "GET", "/segments/count?"+query, "").decode(t, &got); got == nil || fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", query, got, want)
		}
	}
}

func shuffledSegments(r *rand.Rand, n int) []node.SegmentCount {
	all := make([]node.SegmentCount, n)
	for i, number := range r.Perm(n) {
		all[i] = node.SegmentCount{Title: fmt.Sprint("r", number), UsersCount: int64(n - i)}
	}
	return all
}

// The order of the counts changes between pages, as it does under writes.
func TestPagesHaveEverySegmentOnce(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	prefixes := []string{"", "r", "r1", "r12", "r2"}
	for range 200 {
		all, limit := shuffledSegments(r, r.IntN(300)), 1+r.IntN(40)
		prefix, tokenPrefix := prefixes[r.IntN(len(prefixes))], prefixes[r.IntN(len(prefixes))]
		want := slices.DeleteFunc(slices.Clone(all), func(s node.SegmentCount) bool {
			return !strings.HasPrefix(s.Title, prefix) || !strings.HasPrefix(s.Title, tokenPrefix)
		})
		slices.SortFunc(want, func(a, b node.SegmentCount) int { return strings.Compare(a.Title, b.Title) })
		for after := ""; ; after, want = want[limit-1].Title, want[limit:] {
			r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
			if got := page(all, prefix, tokenPrefix, after, limit); !slices.Equal(got, want[:min(limit, len(want))]) {
				t.Fatalf("%d with %q and %q after %q: %v, want the first of %v", limit, prefix, tokenPrefix, after, got, want)
			}
			if len(want) < limit {
				break
			}
		}
	}
}

func BenchmarkPage(b *testing.B) {
	all := shuffledSegments(rand.New(rand.NewPCG(1, 0)), 100_000)
	for b.Loop() {
		page(all, "", "", "r5", 100)
	}
}
