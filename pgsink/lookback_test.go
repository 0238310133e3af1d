package pgsink

import (
	"strings"
	"testing"

	"headcount/internal/feed"
	"headcount/internal/pglayout"
)

func TestLookingAtTheFeed(t *testing.T) {
	w, s, _ := watchOne(t)
	w.write(put("ann", "s", farOff), put("bob", "s", farOff), put("eve", "s", farOff))
	w.pass(100)
	since := w.Facts().Now
	w.write(end("bob", "s"), erase("eve"), erase("ann"), put("ann", "s", farOff))
	w.expect(s, "", "ann entered", "bob entered", "eve entered", "bob left removed", "eve left removed", "eve erased", "ann left removed", "ann erased", "ann entered")

	for want, q := range map[string]feed.Query{
		"ann entered, bob left, bob entered": {Newest: true, Discreet: true},
		"bob entered, ann entered":           {Change: "entered", Discreet: true},
		"bob left":                           {Change: "left", Discreet: true},
		"ann erased, eve erased":             {Change: "erased", Newest: true, Discreet: true},
		"bob left, ann entered":              {Since: since, Discreet: true},
		"":                                   {Newest: true, Segments: []string{"other"}},
	} {
		for _, q.Limit = range []int{1, 2, 100} {
			var got []string
			for page := (feed.Page{More: true}); page.More && len(got) < 20; {
				var err error
				q.After = page.Next
				if page, err = s.Feed().Read(soon(t), q); err != nil {
					t.Fatal(err)
				}
				for _, c := range page.Changes {
					got = append(got, c.User+" "+c.Change)
				}
			}
			if strings.Join(got, ", ") != want {
				t.Errorf("%+v: %q, want %s", q, got, want)
			}
		}
	}
}

// PostgreSQL may be exchanged for a lagging standby after a node has seen that it has an erasure.
func TestNoPageComesFromASnapshotThatIsTooOld(t *testing.T) {
	w, s, _ := watchOne(t)
	w.write(put("ann", "s", farOff))
	w.expect(s, "", "ann entered")
	for _, c := range []struct {
		least   pglayout.Progress
		refused bool
	}{
		{pglayout.Progress{0: {Done: 1}}, false},
		{pglayout.Progress{0: {Done: 1000}}, true},
		{pglayout.Progress{0: {Done: 1, Through: 1000}}, true},
		{pglayout.Progress{0: {Done: 1}, 1: {Done: 1}}, true},
	} {
		page, err := s.Feed().Read(soon(t), feed.Query{Newest: true, Limit: 10, Least: c.least})
		if (err != nil) != c.refused || (len(page.Changes) == 0) != c.refused {
			t.Errorf("at least %v: %+v, %v", c.least, page, err)
		}
	}
}
