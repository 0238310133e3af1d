package api

import (
	"context"
	"strings"
	"testing"

	"headcount/pg/compare"
)

// Census gives the cursors back as its indexes.
func (t *town) Census(_ context.Context, cursors []uint64) (compare.Census, error) {
	return compare.Census{Indexes: append([]uint64{}, cursors...), Counts: map[string]int64{}, Written: map[string][]string{}, Changed: []string{}}, t.nodesErr
}

func TestCensus(t *testing.T) {
	s := serve(t, newTown(), Options{})
	for _, c := range []struct {
		body   string
		status int
		says   string
	}{
		{`{"cursors":"120,0"}`, 200, `"indexes":[120,0]`},
		{`{"cursors":""}`, 200, `"indexes":[]`},
		{`{"cursors":"1,"}`, 400, "one index for each shard"},
		{`{"cursors":"-1"}`, 400, "one index for each shard"},
		{`{"cursors":[1]}`, 400, "cursors"},
		{`{}`, 400, "cursors"},
	} {
		if got := s.do(t, "POST", "/cluster/census", c.body); got.status != c.status || !strings.Contains(got.body, c.says) {
			t.Errorf("%s: %v, want %d and %q", c.body, got, c.status, c.says)
		}
	}
}
