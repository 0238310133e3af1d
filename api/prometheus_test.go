package api

import (
	"strings"
	"testing"

	"headcount/internal/saved"
)

// systemtest has Prometheus itself read these replies.
func TestCountsInTheFormatOfPrometheus(t *testing.T) {
	s := serve(t, newTown().saves("fans", "b AND NOT optout").saves("new", "b"), Options{})
	s.town.mu.saved.counts = map[string]saved.Count{"fans": {Users: 2, AsOf: 1760000000, Empty: []string{"optout"}}}
	s.do(t, "POST", "/users", `[{"ID":"u1","segments":["b","a \"é\" \\n"]},{"ID":"u2","segment":"b"}]`)
	const awkward, plain = `headcount_segment_users{segment="a \"é\" \\n"} 1` + "\n", `headcount_segment_users{segment="b"} 2` + "\n"
	for target, want := range map[string]string{
		"/segments/count?format=prometheus":               plain + awkward,
		"/segments/count?format=prometheus&limit=1":       plain,
		"/segments/count?format=prometheus&prefix=a":      awkward,
		"/segments/count?format=prometheus&at=1770000000": "",
		"/audiences?format=prometheus": `headcount_audience_users{audience="fans"} 2
headcount_audience_as_of_seconds{audience="fans"} 1760000000
headcount_audience_empty_segments{audience="fans"} 1
`,
	} {
		got, samples := s.do(t, "GET", target, ""), ""
		for line := range strings.Lines(got.body) {
			if !strings.HasPrefix(line, "#") {
				samples += line
			}
		}
		if got.status != 200 || got.header.Get("Content-Type") != prometheusType || samples != want {
			t.Errorf("%s: %v, want:\n%s", target, got, want)
		}
	}
	s.do(t, "GET", "/segments/count?format=csv", "").problem(t, 400)
}
