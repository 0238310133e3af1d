package cluster

import (
	"fmt"
	"slices"
	"testing"
)

func TestOnlyALaterCheckClearsWhatAListHasNoticed(t *testing.T) {
	c := Copy{Claimed: 1, Check: Check{At: 2, Differing: []string{"b"}}}
	c.apply(CopyChange{Noticed: &Check{At: 3, Differing: []string{"b", "a"}}})
	c.apply(CopyChange{Noticed: &Check{At: 4, Differing: []string{"a"}}}) // no news, so the new check goes on
	c.apply(CopyChange{Checked: &Check{At: 5}})
	if !slices.Equal(c.Check.Differing, []string{"a", "b"}) || c.Check.At != 2 || c.Check.NoticedAt != 3 {
		t.Fatalf("after a check that began earlier: %+v", c)
	}
	c.apply(CopyChange{Checked: &Check{Asks: 1, At: 6}})
	if c.Check.Differs("a") {
		t.Fatalf("after one that began later: %+v", c)
	}
	for i := range DifferingMax + 5 {
		c.apply(CopyChange{Noticed: &Check{At: 7, Differing: []string{fmt.Sprint(i)}}})
	}
	if len(c.Check.Differing) != DifferingMax || !c.Check.Differs("any") {
		t.Errorf("with too many titles: %+v", c)
	}
}
