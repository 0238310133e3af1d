package source

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// delimiters returns the delimiters that a table may have, the most usual first.
func (f *File) delimiters(format Format) []rune {
	switch {
	case format == Copy:
		return []rune{'\t'}
	case f.Delimiter != 0:
		return []rune{f.Delimiter}
	case f.IDsOnly: // a title such as "User list" would be a header
		return []rune{',', ';', '\t', '|'}
	}
	return []rune{',', ';', '\t', '|', ' '}
}

// findDelimiter returns the first delimiter that gives a header, and that header. Its error is about the one that comes
// nearest.
func (f *File) findDelimiter(head []byte, format Format) (rune, header, error) {
	best, why := header{at: nowhere}, error(nil)
	for i, delimiter := range f.delimiters(format) {
		h, err := f.findHeader(f.newRows(readHead(head), format, delimiter))
		if delimiter == ' ' && f.mayBeWordsOfAName(h) {
			if err == nil {
				why = fmt.Errorf("%w; if spaces divide its columns, say --delimiter ' '", why)
			}
			continue
		}
		if err == nil {
			delimiter, h = f.withoutPadding(head, format, delimiter, h)
			return delimiter, h, nil
		}
		if i == 0 || h.at.found() > best.at.found() || h.at.found() == best.at.found() && len(h.names) > len(best.names) {
			best, why = h, err
		}
	}
	return 0, best, why
}

// mayBeWordsOfAName reports whether a header that was divided at its spaces may be one name, such as User Phone. Its IDs
// would be cut at their spaces too.
func (f *File) mayBeWordsOfAName(h header) bool {
	if f.Delimiter != 0 || h.at.found() > 1 {
		return false
	}
	id := h.at[roleID]
	return id < 0 || isOpen(f.Columns, roleID) && !strings.Contains(h.names[id], "_")
}

// withoutPadding corrects the delimiter of a table with one column of data, beside which a spreadsheet has saved empty
// ones. Its header "email;" passes for the name email between commas too.
func (f *File) withoutPadding(head []byte, format Format, delimiter rune, h header) (rune, header) {
	for _, other := range f.delimiters(format) {
		if len(h.names) > 1 || strings.Trim(h.names[0], string(other)) == h.names[0] {
			continue
		}
		if padded, err := f.findHeader(f.newRows(readHead(head), format, other)); err == nil {
			return other, padded
		}
	}
	return delimiter, h
}

// fitDelimiter returns the delimiter of a table whose header is given: the one that divides the rows of its head into
// these columns. Commas, semicolons and bars may be parts of names too, but tabs cannot.
func (f *File) fitDelimiter(head []byte, format Format) (rune, header, error) {
	h, err := f.givenHeader()
	if err != nil {
		return 0, h, err
	}
	var best, rival rune
	var bestRows, rivalRows int
	for _, delimiter := range f.delimiters(format) {
		rows, unfit := f.fitting(head, h, format, delimiter)
		switch {
		case unfit != nil:
			if err == nil {
				err = unfit
			}
		case best == 0, rows > bestRows && (delimiter == '\t' && len(h.names) > 1 || bestRows == 0): // 0: quotes are misplaced in all rows
			best, bestRows = delimiter, rows
		case best != '\t' && delimiter != ' ' && len(h.names) > 1 && rows > rivalRows:
			rival, rivalRows = delimiter, rows
		}
	}
	switch {
	case best == 0:
		return 0, h, err
	case best == '\t' || rival == 0:
	case rivalRows >= bestRows:
		return 0, h, fmt.Errorf("the first line fits --header with both the delimiter %q and the delimiter %q: say which it is with --delimiter", best, rival)
	}
	return best, h, nil
}

// fitting counts the rows of a head that a delimiter divides into the columns of h. It fails if the first has others.
func (f *File) fitting(head []byte, h header, format Format, delimiter rune) (n int, err error) {
	from, err := f.sample(head, h, format, delimiter)
	if err != nil {
		return 0, err
	}
	for first := true; ; {
		r, err := from.next()
		if err != nil {
			if first && err != io.EOF && !errors.Is(err, errHeadEnds) {
				return 0, err
			}
			return n, nil // reading the file comes to that error in its turn
		}
		if r.problem != "" || r.empty() {
			continue
		}
		fields := withoutSurplus(r.fields, len(h.names))
		switch {
		case len(fields) != len(h.names) && first:
			return 0, fmt.Errorf("--header names %d columns, and line %d has %d: %.200q", len(h.names), r.line, len(r.fields), r.fields)
		case len(fields) == len(h.names) && !slices.ContainsFunc(h.at[:], func(at int) bool { return at >= 0 && hasInnerTab(fields[at]) }):
			n++
		}
		first = false
	}
}

// hasInnerTab reports whether a field has a tab that is no mere padding.
func hasInnerTab(field string) bool { return strings.Contains(strings.TrimSpace(field), "\t") }
