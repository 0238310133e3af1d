package source

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"headcount/internal/shell"
)

// splitCell calls title with each title of a cell that holds a list, and returns why it is none, or "".
//
//	sports|news            between any of the separators; nothing between two is no title
//	"vip","Home, garden"   in quotes, within which a quote is doubled
//	{sports,"a \"b\""}     in brackets, between commas, as PostgreSQL, JSON and Python write arrays
func splitCell(cell, separators string, title func(text string, quoted bool)) (problem string) {
	rest, quotes := strings.TrimSpace(cell), `"`
	if visible := strings.ReplaceAll(separators, " ", ""); visible != "" { // ", " does not divide New York
		separators = visible
	}
	inner, bracketed := cutBrackets(rest)
	if bracketed {
		var titles []string
		if utf8.ValidString(rest) && strings.Contains(rest, `\`) && json.Unmarshal([]byte(rest), &titles) == nil {
			if replaced([]byte(rest), strings.Join(titles, "")) {
				return problemSurrogate
			}
			for _, text := range titles {
				title(text, true)
			}
			return ""
		}
		rest, quotes, separators = inner, `"'`, separators+","
	}
	for {
		if rest = strings.TrimLeft(rest, separators+" "); rest == "" {
			return ""
		}
		if strings.IndexByte(quotes, rest[0]) >= 0 {
			text, after, closed := cutQuoted(rest, bracketed)
			if closed && bracketed && hasOtherEscape(rest[:len(rest)-len(after)]) {
				return fmt.Sprintf("its list of segments %.100q has a backslash that escapes neither a quote nor a backslash: write the list as JSON", cell)
			}
			if next := strings.IndexAny(after, separators); !closed || strings.TrimSpace(after[:orEnd(next, after)]) != "" {
				return fmt.Sprintf("its list of segments %.100q has a quote that does not enclose a title", cell)
			}
			title(text, true)
			rest = after
			continue
		}
		end := orEnd(strings.IndexAny(rest, separators), rest)
		title(strings.TrimRight(rest[:end], " "), false)
		rest = rest[end:]
	}
}

// orEnd returns the index of something in text, or the end of text if it was not found.
func orEnd(index int, text string) int {
	if index < 0 {
		return len(text)
	}
	return index
}

// cutBrackets returns what stands between the brackets of an array. [EU],[US] is none.
func cutBrackets(text string) (inner string, found bool) {
	n := len(text)
	if n < 2 || !(text[0] == '[' && text[n-1] == ']' || text[0] == '{' && text[n-1] == '}') {
		return text, false
	}
	inner = text[1 : n-1]
	return inner, strings.ContainsAny(inner, `"'`) || strings.IndexByte(inner, text[n-1]) < 0
}

// cutQuoted reads the quoted text at the front.
func cutQuoted(text string, backslashes bool) (value, rest string, closed bool) {
	var b strings.Builder
	for i := 1; i < len(text); i++ {
		more := i+1 < len(text)
		switch c := text[i]; {
		case more && (c == '\\' && backslashes || c == text[0] && text[i+1] == c):
			i++
		case c == text[0]:
			return b.String(), text[i+1:], true
		}
		b.WriteByte(text[i])
	}
	return "", "", false
}

// hasOtherEscape reports whether a text has an escape such as Python's \xa0, which [cutQuoted] does not know.
func hasOtherEscape(quoted string) bool { return strings.Contains(knownEscapes.Replace(quoted), `\`) }

var knownEscapes = strings.NewReplacer(`\\`, "", `\"`, "", `\'`, "")

// listSeparator returns what seems to divide a title into several, or "". One comma with a space behind it is prose,
// as in "Home, garden".
func listSeparator(title string) string {
	if _, bracketed := cutBrackets(title); bracketed {
		return ","
	}
	for i := range len(title) {
		if c := title[i]; c == '|' || c == ';' || c == ',' && (!strings.HasPrefix(title[i:], ", ") || strings.Count(title, ",") > 1 || title[0] == '"') {
			return title[i : i+1]
		}
	}
	return ""
}

// doubtList returns why one of the titles in a cell may be several, or "".
func (f *File) doubtList(titles []string) string {
	for _, title := range titles {
		// A title that has one of the separators was in quotes.
		if separator := listSeparator(title); separator != "" && !strings.Contains(f.Separators, separator) {
			return fmt.Sprintf("its segment looks like a list: say --verbatim if it is one title, or else --split-segments %s", shell.Quote(f.Separators+separator))
		}
	}
	return ""
}
