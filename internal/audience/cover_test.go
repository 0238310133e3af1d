package audience_test

import (
	"slices"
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
		"ccc* AND SAMPLE(1%, a)":         "ccc*",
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
		var cover []string
		for _, operand := range e.Cover(func(operand int) int64 { return int64(len(e.Operands[operand].Name)) }) {
			cover = append(cover, e.Operands[operand].Label())
		}
		slices.Sort(cover)
		if got := strings.Join(cover, " "); got != want {
			t.Errorf("%s is covered by %q, want %q", text, got, want)
		}
	}
}
