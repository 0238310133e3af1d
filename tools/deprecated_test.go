package tools

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/client"
)

func TestDeprecatedLines(t *testing.T) {
	const text = `{"ID":" a","segment":"s","expiredSegment":1796551200}

{"ID":"b","segment":"s","expiredSegment":"2026-12-06 12:00:00"}`
	all := []Found{
		{Membership: client.Membership{ID: " a", Segment: "s", Expiry: 1796551200}, Place: "line 1", Mark: "1"},
		{Membership: client.Membership{ID: "b", Segment: "s", Expiry: 1796551200}, Place: "line 3", Mark: "3"},
	}
	for mark, want := range map[string][]Found{"": all, "2": all[1:]} {
		var source Source = &Lines{From: strings.NewReader(text), Path: "users.ndjson", Zone: time.FixedZone("EET", 2*3600)}
		if name, size := source.Name(), source.Estimate(t.Context()); name != "ndjson users.ndjson in EET" || size != -1 {
			t.Errorf("the name is %q and the estimate %d", name, size)
		}
		var got []Found
		err := source.Read(t.Context(), mark, func(f Found) error {
			got = append(got, f)
			return nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("after mark %q: %+v, %v; want %+v", mark, got, err, want)
		}
	}
}
