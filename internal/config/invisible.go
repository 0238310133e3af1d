package config

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sort"
	"unicode"
	"unicode/utf8"
)

// Text that is copied from a web page or a chat may have characters that look like a space, or like nothing. YAML takes
// most of them for letters, and so fails in another line, or in a way that the screen does not explain.

var invisibleNames = map[rune]string{
	'\u00a0': "a no-break space", '\u202f': "a narrow no-break space", '\u3000': "an ideographic space",
	'\u200b': "a zero-width space", '\u00ad': "a soft hyphen", '\ufeff': "a byte order mark",
}

// visibly returns what a character looks like, -1 for nothing.
func visibly(r rune) rune {
	switch {
	case r < utf8.RuneSelf:
	case unicode.Is(unicode.Zs, r):
		return ' '
	case unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point):
		return -1
	}
	return r
}

// explained returns what parse makes of a file, or its problems.
func explained[T any](name string, data []byte, parse func(string, []byte) (T, []*Problem)) (none T, _ error) {
	parsed, problems := parse(name, data)
	if len(problems) > 0 {
		return none, joined(explainInvisible(name, data, problems, parse))
	}
	return parsed, nil
}

// explainInvisible adds to a file's problems the first invisible character that causes one of them. It parses the file again as
// it looks on the screen, so that such characters in comments and in valid values are not blamed.
func explainInvisible[T any](name string, data []byte, problems []*Problem, parse func(string, []byte) (T, []*Problem)) []*Problem {
	if len(data) > fileBytesMax || !utf8.Valid(data) {
		return problems
	}
	var places []int
	for at, r := range string(data) {
		if visibly(r) != r {
			places = append(places, at)
		}
	}
	if places == nil {
		return problems
	}
	keeping := func(n int) []*Problem { // the first n of these characters
		if n == len(places) {
			return problems
		}
		_, found := parse(name, slices.Concat(data[:places[n]], bytes.Map(visibly, data[places[n]:])))
		return found
	}
	others := map[Problem]bool{}
	for _, p := range keeping(0) {
		others[*p] = true
	}
	first := sort.Search(len(places), func(i int) bool {
		return slices.ContainsFunc(keeping(i+1), func(p *Problem) bool { return !others[*p] })
	})
	if first == len(places) {
		return problems
	} else if len(others) == 0 {
		problems = nil // they would only mislead
	}
	before := data[:places[first]]
	char, _ := utf8.DecodeRune(data[len(before):])
	kind, advice := "an invisible character", "delete it"
	if visibly(char) == ' ' {
		kind, advice = "a special space", "replace it with a plain space"
	}
	column := 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	what := fmt.Sprintf("column %d has %s (%U): %s", column, cmp.Or(invisibleNames[char], kind), char, advice)
	if more := len(places) - first - 1; more > 0 {
		what += fmt.Sprintf(", and look for %d more of its kind from here on", more)
	}
	return append(problems, &Problem{File: name, Line: 1 + bytes.Count(before, []byte("\n")), What: what})
}
