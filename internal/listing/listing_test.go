package listing

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestSearchIgnoresCaseAndNothingElse(t *testing.T) {
	for _, c := range []struct {
		text, title string
		want        Closeness
	}{
		{"de", "de", same},
		{"de", "DE", sameButForCase},
		{"DE", "Device", begins},
		{"de", "geo-DE", hasWord},
		{"male", "gender:female", contains},
		{"male", "female,male", hasWord},
		{"12", "mail:123", contains},
		{"mail", "émail", contains},
		{"de", "d", NoMatch},
		{"", "any", begins},
		{"MÜN", "münchen", begins},
		{"mun", "münchen", NoMatch},
		{"ΟΔΟΣ", "οδος", sameButForCase},
		{"istanbul", "İstanbul", sameButForCase},
		{"京", "東京", contains},
		{"a*", "ab", NoMatch},
		{" a", "a", NoMatch},
		{"[", "{", NoMatch},
	} {
		if got := NewSearch(c.text).Match(c.title); got != c.want {
			t.Errorf("%q in %q: %d, want %d", c.text, c.title, got, c.want)
		}
	}
}

func TestSelectionEqualsAFullSortInBoundedMemory(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 500 {
		q := Query{Order: Order{ByChange, true}, Offset: r.IntN(30), Limit: 1 + r.IntN(10)}
		selection, all := NewSelection(q), []Row{}
		for _, number := range r.Perm(r.IntN(200)) {
			row := Row{Title: fmt.Sprint(number), Change: r.Int64N(9) - 4}
			all = append(all, row)
			if selection.Add(row); len(selection.kept) > 2*(q.Offset+q.Limit) {
				t.Fatalf("%+v keeps %d rows", q, len(selection.kept))
			}
		}
		slices.SortFunc(all, func(a, b Row) int { return cmp.Or(cmp.Compare(b.Change, a.Change), cmp.Compare(a.Title, b.Title)) })
		if got, want := selection.Rows(), all[min(q.Offset, len(all)):min(q.Offset+q.Limit, len(all))]; !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v:\n got %v\nwant %v", q, got, want)
		}
	}
}
