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

func TestDeprecatedLinesRefuseWhatTheyNeverTook(t *testing.T) {
	for line, want := range map[string]string{
		`{"ID":"u","segment":"s"}`:                            "no expiry",
		`{"ID":"u","segment":"s","expiredSegmnt":1796551200}`: "no expiry",
		`{"ID":"u","segment":"s","remove":true}`:              "removal",
	} {
		var got Found
		err := (&Lines{From: strings.NewReader(line), Zone: time.UTC}).Read(t.Context(), "", func(f Found) error {
			got = f
			return nil
		})
		if err != nil || got.Remove || !strings.Contains(got.Problem, want) {
			t.Errorf("%s: %+v, %v; want the problem %q", line, got, err, want)
		}
	}
}
