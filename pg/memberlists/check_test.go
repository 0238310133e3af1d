package memberlists

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"headcount/internal/audience"
	"headcount/internal/draft"
)

// hold gives the table and the cluster their memberships. Each is a title of one letter, followed by an ID.
func (f *fixture) hold(rows, memory string) {
	f.exec(`DELETE FROM users`)
	f.exec(`INSERT INTO users (id, segment, expired_segment) SELECT substr(m, 2), left(m, 1), 'infinity' FROM unnest($1::text[]) AS m`, strings.Fields(rows))
	f.cluster = &plainCluster{held: map[[2]string]bool{}}
	clear(f.view.Sizes)
	for m := range strings.FieldsSeq(memory) {
		f.cluster.held[[2]string{m[1:], m[:1]}] = true
		f.view.Sizes[m[:1]]++
	}
}

func (f *fixture) download(expression, after string) (_ *List, ids string, _ error) {
	l := must(f.list(expression, after, 0))
	text, err := io.ReadAll(l.Stream(CSV))
	return l, strings.Join(strings.Fields(string(text))[1:], " "), err
}

func TestWhatLagDoesNotExplainDiffers(t *testing.T) {
	type lag = map[string]audience.Pending
	f := newFixture(t)
	f.allowEmpty = true
	for name, c := range map[string]struct {
		rows, memory, after string
		lag                 lag

		listed, differing string
		withheld          int
	}{
		"equal":                      {rows: "a1 a2 o2", memory: "a1 a2 o2", lag: lag{}, listed: "1"},
		"a removal on its way":       {rows: "a1 a2", memory: "a1", lag: lag{"a": {Removals: 1}}, listed: "1", withheld: 1},
		"a lost removal":             {rows: "a1 a2 a3", memory: "a1", lag: lag{"a": {Removals: 1, Additions: 9}}, listed: "1", withheld: 2},
		"a lost removal in the rest": {rows: "a1 a2 a3", memory: "a1 a2", after: "1", lag: lag{}, listed: "2", withheld: 1, differing: "a"},
		"an opt-out on its way":      {rows: "a1 a2", memory: "a1 a2 o2", lag: lag{"o": {Additions: 1}}, listed: "1", withheld: 1},
		"a lost opt-out":             {rows: "a1 a2", memory: "a1 a2 o2", lag: lag{"a": {Additions: 1}}, listed: "1", withheld: 1, differing: "o"},
		"an addition on its way":     {rows: "a1", memory: "a1 a2", lag: lag{"a": {Additions: 1}}, listed: "1"},
		"a lost addition":            {rows: "a1", memory: "a1 a2 a3", lag: lag{"a": {Additions: 1}}, listed: "1", differing: "a"},
		"no rows":                    {memory: "a1", lag: lag{}, differing: "a"},
		"equal counts":               {rows: "a1 a2", memory: "a1 a3", lag: lag{}, listed: "1", withheld: 1, differing: "a"},
		"an opt-out only in the row": {rows: "a1 a2 o2", memory: "a1 a2", lag: lag{}, listed: "1", differing: "o"},
		"the rest of a list":         {rows: "a1 a2", memory: "a1 a2", after: "1", lag: lag{}, listed: "2"},
		"a row lost before the rest": {rows: "a2 a3", memory: "a1 a2 a3", after: "2", lag: lag{}, listed: "3", differing: "a"},
		"a row lost in the rest":     {rows: "a1 a2", memory: "a1 a2 a3", after: "1", lag: lag{}, listed: "2", differing: "a"},
		"unknown lag":                {rows: "a1 a2", memory: "a1 a3", listed: "1", withheld: 1},
		"replaced by a larger list":  {rows: "a1", memory: "a1 a2", lag: lag{"a": {Rewritten: true}}, listed: "1"},
	} {
		f.hold(c.rows, c.memory)
		f.cluster.pending, f.allowIncomplete = c.lag, true
		page := must(f.list("a AND NOT o", c.after, 10))
		if strings.Join(page.IDs, " ") != c.listed || page.Differs != (c.differing != "") ||
			f.cluster.withheld != c.withheld || strings.Join(f.cluster.differing, " ") != c.differing {
			t.Errorf("%s: %+v, with %d withheld, and %q differ", name, page, f.cluster.withheld, f.cluster.differing)
		}
		l, ids, err := f.download("a AND NOT o", c.after)
		if ids != c.listed || err != nil || l.Differs != (c.differing != "") {
			t.Errorf("%s: downloaded %q, differs %v, %v", name, ids, l.Differs, err)
		}

		f.allowIncomplete = false
		if _, err := f.list("a AND NOT o", c.after, 10); errors.Is(err, ErrIncomplete) != (c.differing != "") {
			t.Errorf("%s: a page that must be complete: %v", name, err)
		}
		if _, _, err := f.download("a AND NOT o", c.after); (err != nil) != (c.differing != "") {
			t.Errorf("%s: a download that must be complete: %v", name, err)
		}
	}
}

func TestAKnownDifferenceRefusesAListBeforeItBegins(t *testing.T) {
	f := newFixture(t)
	f.hold("a1", "a1")
	f.view.Doubt = ErrDiffers
	for _, limit := range []int{0, 10} {
		if _, err := f.list("a", "", limit); !errors.Is(err, ErrIncomplete) {
			t.Errorf("limit %d: %v", limit, err)
		}
	}
	f.allowIncomplete = true
	if page := must(f.list("a", "", 10)); len(page.IDs) != 1 || !page.Differs {
		t.Errorf("%+v", page)
	}
}

// PostgreSQL never got the opt-out, so only the cluster's memory has kept that user out.
func TestADownloadBreaksOffWhenItsExclusionIsEmptied(t *testing.T) {
	f := newFixture(t)
	f.hold("a1 a2", "a1 a2 o2")
	l := must(f.list("a AND NOT o", "", 0))
	delete(f.cluster.held, [2]string{"2", "o"})
	if text, err := io.ReadAll(l.Stream(NDJSON)); len(text) > 0 || err == nil || !strings.Contains(err.Error(), "no members") {
		t.Errorf("downloaded %q, %v", text, err)
	}
}

func TestAPageIsFullDespiteWithheldUsers(t *testing.T) {
	f := newFixture(t)
	f.hold("", "au100050 au100060 au100070")
	f.fill("a", 100)
	if page := must(f.list("a", "", 2)); strings.Join(page.IDs, " ") != "u100050 u100060" || !page.More {
		t.Errorf("%+v", page)
	}
	if page := must(f.list("a", "", 3)); len(page.IDs) != 3 || page.More {
		t.Errorf("%+v", page)
	}
}

func TestAListThatCannotBeConfirmedFails(t *testing.T) {
	f := newFixture(t)
	for name, cause := range map[string]func(*plainCluster){
		"no replica": func(c *plainCluster) { c.down = errors.New("no replica") },
		"replaced":   func(c *plainCluster) { c.replaced = true },
	} {
		f.hold("a1 a2", "a2 a3")
		cause(f.cluster)
		if page, err := f.list("a", "", 10); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %+v, %v", name, page, err)
		}
		if _, ids, err := f.download("a", ""); err == nil || ids != "" || f.cluster.differing != nil {
			t.Errorf("%s: downloaded %q, %v, and %q differ", name, ids, err, f.cluster.differing)
		}
	}
}

func TestExpiredRowsMayBeDeletedBeforeTheirBucketEnds(t *testing.T) {
	f := newFixture(t)
	f.hold("a1 a3", "a1 a2 a3 o3")
	f.cluster.pending = map[string]audience.Pending{}
	f.cluster.ending = map[[2]string]bool{{"2", "a"}: true, {"3", "o"}: true}
	if l, ids, err := f.download("a AND NOT o", ""); ids != "1" || l.Differs || err != nil {
		t.Errorf("%q, differs %v, %v", ids, l.Differs, err)
	}
}

func TestAMemberThroughoutIsListedByARowThatHasExpired(t *testing.T) {
	f := newFixture(t)
	f.hold("a1 a2", "b1")
	f.view.At = f.view.Now() - 120
	f.exec(`UPDATE users SET expired_segment = to_timestamp($1::bigint)`, f.view.Now()-40)
	if page := must(f.list("a OR b", "", 10)); strings.Join(page.IDs, " ") != "1" || f.cluster.withheld != 0 {
		t.Errorf("%+v, with %d withheld", page, f.cluster.withheld)
	}
}

func TestWritesDuringADownloadExcuseNoMissingRow(t *testing.T) {
	f := newFixture(t)
	f.hold("a1", "a1 a2")
	f.cluster.pending = map[string]audience.Pending{}
	l := must(f.list("a", "", 0))
	f.cluster.pending["a"] = audience.Pending{Additions: 1000}
	if _, err := io.ReadAll(l.Stream(CSV)); err == nil || len(f.cluster.differing) != 1 {
		t.Errorf("%v, and %q differ", err, f.cluster.differing)
	}
}

func TestACategoryThatLacksRowsIsRefused(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		rows, memory, after string
		additions           int64
		refused             bool
	}{
		"equal":                      {rows: "a1 b1 b2", memory: "a1 b1 b2"},
		"a lost user":                {rows: "a1 b1", memory: "a1 b1 b2", refused: true},
		"a user on the way":          {rows: "a1 b1", memory: "a1 b1 b2", additions: 1},
		"a lost segment":             {rows: "a1", memory: "a1 b2", refused: true},
		"a row lost before the rest": {rows: "b1 b2", memory: "a1 b1 b2", after: "1", refused: true},
		"the rest of a list":         {rows: "a1 b1 b2", memory: "a1 b1 b2", after: "1"},
	} {
		f.hold(c.rows, c.memory)
		f.cluster.pending = map[string]audience.Pending{"": {Additions: c.additions}}
		if _, err := f.list("*", c.after, 10); errors.Is(err, ErrDiffers) != c.refused || slices.Equal(f.cluster.differing, []string{"*"}) != c.refused {
			t.Errorf("%s: %v, and %q differ", name, err, f.cluster.differing)
		}
	}
}

func TestOnlyADraftsRowsLeaveACategoryEmpty(t *testing.T) {
	f := newFixture(t)
	f.fill(draft.First().Title("a:1"), 3)
	f.fill(draft.First().Title("b:1"), 3)
	f.fill("b:2", 3)
	tx := must(f.conn.Begin(t.Context()))
	for prefix, want := range map[string]bool{"a:": false, "b:": true, "_": false, "": true} {
		if got := must(HasRows(t.Context(), tx, audience.Operand{Kind: audience.Category, Name: prefix})); got != want {
			t.Errorf("%s* has rows: %v", prefix, got)
		}
	}
}
