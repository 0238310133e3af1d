package node

import (
	"errors"
	"testing"

	"headcount/internal/draft"
	"headcount/internal/testenv"
)

func TestLateWritesToSpentDraftsAreRemoved(t *testing.T) {
	testenv.Slow(t)
	c := newTestCluster(t, 3, 2)
	c.startAll()
	n, first := c.nodes["n2"], draft.First()
	used, emptied, open := first.Title("vip"), first.Next().Title("news"), first.Next().Next().Title("sports")
	const lookalike = "vip.new-CUSTOMERSOFTODAY"
	for _, with := range []string{lookalike, lookalike, used} {
		c.upload(n, with, 30)
		mustReplace(t, n, "vip", with)
	}
	mustEmpty(t, n, emptied)

	for _, title := range []string{lookalike, open, used, emptied} {
		c.upload(n, title, 10)
	}
	for _, with := range []string{used, emptied} {
		if _, err := n.Replace([]byte("vip"), []byte(with), nil); !errors.As(err, new(*Refused)) {
			t.Errorf("replacing with the late writes to %s: %v", with, err)
		}
		eventually(t, with+" is gone", func() bool { return c.count("n1", with) == 0 }, func() any { return c.count("n1", with) })
	}
	for title, want := range map[string]int64{"vip": 30, lookalike: 10, open: 10} {
		if got := c.count("n3", title); got != want {
			t.Errorf("%s has %d users, want %d", title, got, want)
		}
	}
	c.sameEverywhere()
}
