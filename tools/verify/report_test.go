package verify

import (
	"strings"
	"testing"

	"headcount/pg/compare"
)

func TestDifferencesAsJSON(t *testing.T) {
	var out strings.Builder
	err := reportJSON(&out, compare.Result{
		At: 5, Segments: map[string]*compare.Segment{"news": {Verdict: compare.Different, Cluster: 2, Table: 3}, "busy": {}},
		Examples: []compare.Difference{{Row: compare.Row{ID: "u7", Segment: "news", Expiry: 9}}},
	})
	const want = `{"at":5,"rows":[{"ID":"u7","cluster":0,"postgres":9,"segment":"news"}],"segments":[` +
		`{"cluster":0,"postgres":0,"title":"busy","verdict":"undecided"},{"cluster":2,"postgres":3,"title":"news","verdict":"different"}]}` + "\n"
	if err != nil || out.String() != want {
		t.Errorf("%s, %v", &out, err)
	}
}
