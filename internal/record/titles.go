package record

import (
	"slices"
	"strconv"
	"strings"
)

// Titles is a set of segments' titles: sorted, with a newline after each. Unlike a slice, it can be compared.
type Titles string

// TitlesOf returns the set of some valid titles.
func TitlesOf(titles ...string) Titles {
	var lines strings.Builder
	for _, title := range slices.Compact(slices.Sorted(slices.Values(titles))) {
		lines.WriteString(title + "\n")
	}
	return Titles(lines.String())
}

// Has reports whether a title is in the set. It is a binary search that allocates nothing, because writes call it.
func (t Titles) Has(title string) bool {
	for lines := string(t); lines != ""; {
		start := strings.LastIndexByte(lines[:len(lines)/2], '\n') + 1
		middle, after, _ := strings.Cut(lines[start:], "\n")
		switch {
		case title == middle:
			return true
		case title < middle:
			lines = lines[:start]
		default:
			lines = after
		}
	}
	return false
}

// All returns the titles, sorted.
func (t Titles) All() []string {
	return strings.FieldsFunc(string(t), func(r rune) bool { return r == '\n' })
}

// With returns the union of two sets.
func (t Titles) With(other Titles) Titles { return TitlesOf(slices.Concat(t.All(), other.All())...) }

// String returns the set as cluster.yml has it.
func (t Titles) String() string {
	quoted := t.All()
	for i, title := range quoted {
		quoted[i] = strconv.Quote(title)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
