package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"headcount/internal/record"
)

// titlesMax keeps a set small, because it is in the cluster's document.
const titlesMax = 1000

// Titles is a set of segments' titles: sorted, with a newline after each. Unlike a slice, it can be compared.
type Titles string

// Has reports whether a title is in the set.
func (t Titles) Has(title string) bool { return strings.Contains("\n"+string(t), "\n"+title+"\n") }

// All returns the titles, sorted.
func (t Titles) All() []string {
	return strings.FieldsFunc(string(t), func(r rune) bool { return r == '\n' })
}

// With returns the union of two sets.
func (t Titles) With(other Titles) Titles {
	var lines strings.Builder
	for _, title := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.All(), other.All())))) {
		lines.WriteString(title + "\n")
	}
	return Titles(lines.String())
}

// String returns the set as cluster.yml has it.
func (t Titles) String() string {
	quoted := t.All()
	for i, title := range quoted {
		quoted[i] = strconv.Quote(title)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

func parseTitleSet(list []string) (Titles, error) {
	if len(list) > titlesMax {
		return "", fmt.Errorf("has %d titles: give at most %d", len(list), titlesMax)
	}
	var lines strings.Builder
	for _, title := range slices.Compact(slices.Sorted(slices.Values(list))) {
		if reason := record.CheckName([]byte(title)); reason != "" {
			return "", fmt.Errorf("has the title %.40q, which %s", title, reason)
		}
		lines.WriteString(title + "\n")
	}
	return Titles(lines.String()), nil
}
