package memberlists

import (
	"context"
	"errors"
	"strings"
	"testing"

	"headcount/internal/audience"
	"headcount/internal/draft"
	"headcount/pg/compare"
)

func TestWhatMakesATableIncomplete(t *testing.T) {
	type lag = map[string]audience.Pending
	const now, later = 1_800_000_000, 1_900_000_000
	drafted := draft.For(1, "a")
	for name, c := range map[string]struct {
		rows, memory          string // IDs in the segment a
		lag                   lag    // nil: not known
		withExpired, replaced bool

		taken      string
		incomplete bool
	}{
		"equal":                        {rows: "1 2", memory: "1 2", lag: lag{}, taken: "1 2"},
		"a lost row":                   {rows: "1", memory: "1 2", lag: lag{}, taken: "1", incomplete: true},
		"an addition on its way":       {rows: "1", memory: "1 2", lag: lag{"a": {Additions: 1}}, taken: "1"},
		"a surplus row":                {rows: "1 2", memory: "1", lag: lag{}, taken: "1"},
		"a surplus row, with expired":  {rows: "1 2", memory: "1", lag: lag{}, withExpired: true, taken: "1", incomplete: true},
		"a surplus hides no lost row":  {rows: "1 2", memory: "1 3", lag: lag{}, taken: "1", incomplete: true},
		"a replacement":                {rows: "1 2", memory: "1 3", lag: lag{"a": {Rewritten: true}}, taken: "1", incomplete: true},
		"a removal among many writes":  {rows: "1 2", memory: "1", taken: "1"},
		"a replacement after too many": {rows: "1 2", memory: "1", replaced: true, taken: "1", incomplete: true},
	} {
		cluster := &plainCluster{held: map[[2]string]bool{{"9", drafted}: true}, pending: c.lag}
		for id := range strings.FieldsSeq(c.memory) {
			cluster.held[[2]string{id, "a"}] = true
		}
		view := View{Now: func() int64 { return now }, BucketSeconds: 60, Sizes: map[string]int64{"a": cluster.size(audience.Titled("a")), drafted: 1}, Auditor: cluster}
		table := must(NewTable(t.Context(), view))
		var rows []compare.Row
		var held []int64
		for id := range strings.FieldsSeq(c.rows) {
			held = append(held, map[bool]int64{true: later}[cluster.held[[2]string{id, "a"}]])
			rows = append(rows, compare.Row{ID: id, Segment: "a", Expiry: later})
		}
		var taken []string
		must(0, table.Check(rows, held, func(r compare.Row, _ bool) error {
			taken = append(taken, r.ID)
			return nil
		}))
		err := table.Audit(t.Context(), c.withExpired, func(context.Context, string) (bool, error) { return c.replaced, nil })
		if strings.Join(taken, " ") != c.taken || errors.Is(err, ErrIncomplete) != c.incomplete {
			t.Errorf("%s: took %q, %v", name, taken, err)
		}
	}
}
