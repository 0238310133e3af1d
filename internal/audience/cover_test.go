package audience_test

import (
	"strings"
	"testing"

	"headcount/internal/audience"
)

// The size of a segment is the length of its title here.
func TestCover(t *testing.T) {
	for text, want := range map[string]string{
		"a":                              "a",
		"bb AND a":                       "a",
		"bb OR a OR bb":                  "a bb",
		"ccc AND NOT a":                  "ccc",
		"(a OR bb) AND dddd":             "a bb",
		"(bb OR ccc) AND dddd":           "dddd",
		"(a OR NOT bb) AND dddd":         "dddd",
		"NOT (NOT bb OR a OR NOT ccc)":   "bb",
		"NOT (NOT bb AND NOT ccc)":       "bb ccc",
		"a AND dddd OR ccc AND NOT dddd": "a ccc",
	} {
		e, err := audience.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(e.Cover(func(title string) int64 { return int64(len(title)) }), " "); got != want {
			t.Errorf("%s is covered by %q, want %q", text, got, want)
		}
	}
}
