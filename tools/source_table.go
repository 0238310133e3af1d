package tools

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// delimiters are tried in this order where none is given.
var delimiters = []rune{',', ';', '\t', '|', ' '}

// namedRows reads memberships from rows whose columns have names.
type namedRows struct {
	rows
	header
	isCSV     bool
	mayBeCopy bool // it has tabs, and looks as COPY writes it if there are escapes
}

// table opens a file of rows: it finds the delimiter that gives a header, and that header.
func (f *File) table(text io.Reader, head []byte, format Format) (records, error) {
	if begin := bytes.TrimSpace(head); f.Header == nil && (begin[0] == '{' || begin[0] == '[') {
		return nil, errors.New("it begins like JSON: say --from ndjson")
	}
	open := func(text io.Reader, delimiter rune) rows {
		if format == Copy {
			return newCopyRows(text)
		}
		return newCSVRows(text, head, delimiter)
	}
	tried := delimiters
	if format == Copy {
		tried = []rune{'\t'}
	} else if f.Delimiter != 0 {
		tried = []rune{f.Delimiter}
	}
	best, why := header{at: nowhere}, error(nil)
	for i, delimiter := range tried {
		find := f.findHeader
		if f.Header != nil {
			find = f.givenHeader
		}
		h, err := find(open(bytes.NewReader(head), delimiter))
		if err != nil {
			if i == 0 || h.at.found() > best.at.found() || h.at.found() == best.at.found() && len(h.names) > len(best.names) {
				best, why = h, err
			}
			continue
		}
		t := &namedRows{rows: open(text, delimiter), header: h, isCSV: format == CSV, mayBeCopy: format == CSV && delimiter == '\t' && !f.Verbatim}
		for range h.skip {
			if _, err := t.rows.next(); err != nil {
				return nil, err
			}
		}
		f.Notes.took(h.names, h.at)
		return t, nil
	}
	return nil, why
}

// givenHeader checks the names that the user gives to the columns against the first row.
func (f *File) givenHeader(from rows) (header, error) {
	h := header{names: f.Header}
	var err error
	if h.at, err = findColumns(h.names, f.Columns); err != nil {
		return h, err
	}
	if missing := f.lacking(h.names, h.at); missing != "" {
		return h, fmt.Errorf("--header %s names no column %s", strings.Join(f.Header, ","), missing)
	}
	for {
		r, err := from.next()
		if err == io.EOF {
			return h, nil
		}
		if err != nil {
			return h, err
		}
		if r.problem == "" && !r.empty() {
			if len(withoutSurplus(r.fields, len(h.names))) != len(h.names) {
				err = fmt.Errorf("--header names %d columns, and line %d has %d: %.200q", len(h.names), r.line, len(r.fields), r.fields)
			}
			return h, err
		}
	}
}

// withoutSurplus cuts empty fields behind the last column.
func withoutSurplus(fields []string, columns int) []string {
	for len(fields) > columns && strings.TrimSpace(fields[len(fields)-1]) == "" {
		fields = fields[:len(fields)-1]
	}
	return fields
}

func (t *namedRows) next() (record, error) {
	from, err := t.rows.next()
	if err != nil {
		return record{}, err
	}
	r := record{line: from.line, problem: from.problem, mayHaveApostrophe: t.isCSV}
	fields := withoutSurplus(from.fields, len(t.names))
	switch {
	case r.problem != "":
		return r, nil
	case from.empty() || slices.Equal(trimmed(fields), t.names): // two files in one have the header twice
		r.empty = true
		return r, nil
	case swallows(fields, t.at, len(t.names)):
		return r, openQuote(r.line)
	case len(fields) <= slices.Max(t.at[:]):
		r.problem = fmt.Sprintf("it has only %s: %.100q", counted(len(fields), "field"), fields)
		return r, nil
	case len(fields) > len(t.names):
		r.problem = fmt.Sprintf("it has %d fields, and the header has %d: quote those that contain the delimiter", len(fields), len(t.names))
		return r, nil
	}
	for i, at := range t.at {
		if at < 0 {
			continue
		}
		r.texts[i] = strings.Clone(fields[at]) // else it would keep the whole row in memory
		if t.mayBeCopy && strings.Contains(fields[at], `\\`) {
			return r, fmt.Errorf("line %d: %q has two backslashes, which PostgreSQL's COPY writes for one: say --from copy, or --verbatim if there are two", r.line, fields[at])
		}
	}
	return r, nil
}
