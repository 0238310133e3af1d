package source

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"headcount/tools/display"
)

// sharedRowBytesMax is the longest row that its names may keep in memory. They are copied out of a longer one.
const sharedRowBytesMax = 200

// namedRows reads memberships from rows whose columns have names.
type namedRows struct {
	rows
	header
	isCSV  bool
	file   *File
	sieve  sieve
	begun  bool // a row below the header was read
	needed int  // fields of a row, up to the last that is read
}

// table opens a file of rows: it finds its delimiter, its header and its style of escapes.
func (f *File) table(text io.Reader, head []byte, format Format) (records, error) {
	if begin := bytes.TrimSpace(head); f.Header == nil && (begin[0] == '{' || begin[0] == '[') {
		return nil, errors.New("it begins like JSON: say --from ndjson")
	}
	find := f.findDelimiter
	if f.Header != nil {
		find = f.fitDelimiter
	}
	delimiter, h, err := find(head, format)
	if err != nil && f.Lookup && f.Header == nil && f.Columns == nil && h.at.found() == 0 {
		list := *f
		list.Header = DefaultColumns[:1]
		if listDelimiter, listHeader, unfit := list.fitDelimiter(head, format); unfit == nil {
			delimiter, h, err = listDelimiter, listHeader, nil
		}
	}
	if err != nil {
		return nil, err
	}
	t, err := f.newNamedRows(h)
	if err != nil {
		return nil, err
	}
	if t.rows, err = f.rowsBelow(t.header, text, format, delimiter); err != nil {
		return nil, err
	}
	if csv, ok := t.rows.(*csvRows); ok && csv.detecting && delimiter == ',' && h.isOfExport() {
		csv.detecting, csv.styles = false, NoEscapes.styles()
	} else if ok && csv.detecting {
		csv.styles = f.stylesOf(head, t.header, delimiter)
	}
	t.isCSV = format == CSV
	return t, nil
}

// newNamedRows leaves the rows for the caller to set.
func (f *File) newNamedRows(h header) (t *namedRows, err error) {
	t = &namedRows{header: h, file: f, sieve: f.newSieve(h.names, h.at)}
	t.tested, err = t.sieve.tested(h.names)
	t.needed = slices.Max(slices.Concat(h.at[:], t.tested)) + 1
	return t, cmp.Or(err, f.took(h.names, h.at))
}

func (f *File) newRows(text io.Reader, format Format, delimiter rune) rows {
	if format == Copy {
		return newCopyRows(text)
	}
	return f.newCSVRows(text, delimiter)
}

// rowsBelow returns the rows of a table below its header.
func (f *File) rowsBelow(h header, text io.Reader, format Format, delimiter rune) (rows, error) {
	from := f.newRows(text, format, delimiter)
	for range h.skip {
		if _, err := from.next(); err != nil {
			return nil, err
		}
	}
	if csv, ok := from.(*csvRows); ok {
		csv.header = &h
	}
	return from, nil
}

// sample returns the rows of data in the head of a file. It goes on where the values of a row are in doubt.
func (f *File) sample(head []byte, h header, format Format, delimiter rune) (rows, error) {
	from, err := f.rowsBelow(h, readHead(head), format, delimiter)
	if csv, ok := from.(*csvRows); ok {
		csv.sampling = true
	}
	return from, err
}

// stylesOf returns the styles of escapes that the head of a CSV allows, so that a later row can explain an earlier one.
func (f *File) stylesOf(head []byte, h header, delimiter rune) []style {
	from, err := f.sample(head, h, CSV, delimiter)
	if err != nil {
		return f.Escapes.styles()
	}
	for err == nil {
		_, err = from.next()
	}
	return from.(*csvRows).styles
}

// withoutSurplus cuts empty fields behind the last column.
func withoutSurplus(fields []string, columns int) []string {
	for len(fields) > columns && strings.TrimSpace(fields[len(fields)-1]) == "" {
		fields = fields[:len(fields)-1]
	}
	return fields
}

func (t *namedRows) next(r *rawRecord) error {
	from, err := t.rows.next()
	if err != nil {
		return err
	}
	r.line, r.problem, r.inTable, r.mayHaveApostrophe = from.line, from.problem, true, t.isCSV
	fields := withoutSurplus(from.fields, len(t.names))
	isFirst := !t.begun
	t.begun = t.begun || !from.empty()
	if t.marked {
		t.unmark(r, fields)
	}
	switch {
	case r.problem != "":
		return nil
	case from.empty():
		r.empty = true
		return nil
	case slices.EqualFunc(fields, t.names, isTrimmed): // two files in one have the header twice
		if len(fields) == 1 && t.file.Verbatim && t.file.Header == nil {
			r.problem = "it may be an ID, or the header again: delete the line, or give the column another name"
			return nil
		}
		r.empty = true
		t.file.Notes.tell("skipped line %d, which repeats the header", r.line)
		return nil
	case isFirst && !t.file.Verbatim && isRuler(fields): // the delimiters of a drawn table may be parts of names too
		r.doubtFile("it is the ruler of a table that was drawn for reading: save the table as CSV, as with psql --csv, or say --verbatim if the line is an ID")
		return nil
	case !from.plain && swallows(fields, t.at, len(t.names)):
		return openQuote(r.line)
	case len(fields) < t.needed:
		r.problem = fmt.Sprintf("it has only %s: %.100q", display.Counted(len(fields), "field"), fields)
		return nil
	case len(fields) > len(t.names):
		r.problem = fmt.Sprintf("it has %d fields, and the header has %d: quote those that contain the delimiter", len(fields), len(t.names))
		return nil
	}
	size := 0
	for _, field := range from.fields {
		size += len(field) + 1
	}
	for i, at := range t.at {
		if at >= 0 && size > sharedRowBytesMax {
			r.texts[i] = strings.Clone(fields[at])
		} else if at >= 0 {
			r.texts[i] = fields[at]
		}
	}
	t.sieve.sift(r, len(fields), func(at int) string {
		if at >= len(fields) {
			return ""
		}
		return fields[at]
	})
	return nil
}

func isTrimmed(field, name string) bool { return trim(field) == name }
