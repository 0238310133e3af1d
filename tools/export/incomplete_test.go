package export

import (
	"testing"

	"headcount/client"
	"headcount/internal/audience"
)

func TestWhichFindingsConcernAnExport(t *testing.T) {
	const misleading = `in the segments ["a" "optout"] and more`
	for _, c := range []struct {
		finding client.Finding
		want    bool
	}{
		{client.Finding{Segments: []string{"a", "optout"}}, true},
		{client.Finding{Segments: []string{"a", "b"}, Message: misleading}, false},
		{client.Finding{Segments: []string{"a", "b"}, MoreSegments: true}, true},
		{client.Finding{MoreSegments: true, Message: `["a"]`}, true},
		{client.Finding{Message: `in the segments ["a" "b"], so`}, true},
	} {
		if got := mayConcern(c.finding, audience.Segments("optout")); got != c.want {
			t.Errorf("%+v: %v", c.finding, got)
		}
	}
}
