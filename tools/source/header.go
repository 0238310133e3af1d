package source

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// headerRowsMax is how many rows a header is looked for in, since titles may stand above it.
const headerRowsMax = 20

// header is the row that names the columns.
type header struct {
	names []string
	at    layout
	skip  int // rows up to and including it
	line  int

	marked bool  // see [SheetMark]
	tested []int // the columns of [File.Where]
}

// reads reports whether a column has a role, or decides which records are wanted.
func (h *header) reads(column int) bool {
	return slices.Contains(h.at[:], column) || slices.Contains(h.tested, column)
}

// isOfExport reports whether a file begins as Headcount's exports do, which have no escapes.
func (h *header) isOfExport() bool {
	return h.skip == 1 && (slices.Equal(h.names, DefaultColumns) || slices.Equal(h.names, AudienceColumns))
}

// givenHeader returns the header that [File.Header] gives.
func (f *File) givenHeader() (h header, err error) {
	h.names = f.Header
	if h.at, err = f.findColumns(h.names); err != nil {
		return h, err
	}
	if missing := f.lacking(h.names, h.at); missing != "" {
		return h, fmt.Errorf("--header %s names no column %s", strings.Join(f.Header, ","), missing)
	}
	return h, nil
}

// findHeader returns the first row that names the columns, or that comes nearest to it, and then why
// it is not enough.
func (f *File) findHeader(from rows) (best header, err error) {
	best.at = nowhere
	fullest := header{} // of the rows above
	for skip := 1; skip <= headerRowsMax; skip++ {
		r, err := from.next()
		if err == io.EOF || errors.Is(err, errHeadEnds) && best.names != nil {
			break
		}
		if err != nil {
			return best, err
		}
		if r.problem != "" || r.empty() || strings.HasPrefix(r.fields[0], "sep=") { // for Excel
			continue
		}
		h := header{names: trimmed(r.fields), skip: skip, line: r.line}.withoutMark()
		if ids, _ := f.findColumns([]string{"id"}); skip == 1 && len(h.names) == 1 && f.Columns == nil && f.lacking(nil, ids) == "" && surelyAnID.MatchString(h.names[0]) {
			return header{names: []string{"id"}, at: ids}, nil
		}
		var twice error
		if h.at, twice = f.findColumns(h.names); f.lacking(h.names, h.at) == "" {
			if twice != nil {
				return h, fmt.Errorf("line %d: %w", h.line, twice)
			}
			if filled(fullest.names) >= filled(h.names) {
				return h, fmt.Errorf("line %d has as many fields as the names of the columns in line %d below it, so it may be data: delete it if it is a title, or else move it down", fullest.line, h.line)
			}
			return h, nil
		}
		if best.names == nil || h.at.found() > best.at.found() {
			best = h
		}
		if filled(h.names) > filled(fullest.names) {
			fullest = h
		}
	}
	return best, f.noHeader(best)
}

// surelyAnID matches what no column is called: a number, a hash or UUID, an e-mail address, or the like of u104010.
var surelyAnID = regexp.MustCompile(`^([1-9]\d*|[[:xdigit:]-]{16,}|[\w.+-]+@[\w.-]+|[\w-]*\d{5}[\w-]*)$`)

// noHeader says why a row does not name the columns, and what to do.
func (f *File) noHeader(h header) error {
	if h.names == nil {
		return errors.New("none of the first lines can be read as names of columns: write them in the first line, or give them with --header")
	}
	shown := fmt.Sprintf("%.200q", h.names)
	if strings.ContainsAny(strings.Join(h.names, ""), "\r\n") {
		return openQuote(h.line)
	}
	if h.at.found() == 0 && slices.ContainsFunc(h.names, f.isData) {
		return fmt.Errorf("line %d is data, not the names of the columns: %s. Name them in their order, like --header id,segment,expired_segment, or in a line above", h.line, shown)
	}
	return fmt.Errorf("there is no column %s in line %d: %s. Say which is which with %s; if that line is data, name all columns in their order with --header", f.lacking(h.names, h.at), h.line, shown, f.columnsUsage())
}

// isData reports whether a field is an instant or a number, which no column is called.
func (f *File) isData(field string) bool {
	_, err := f.Instants.Expiry(field)
	return err == nil || meansNever(field, err) || strings.Trim(field, "0123456789.") == "" && field != ""
}

func trimmed(fields []string) []string {
	names := make([]string, len(fields))
	for i, field := range fields {
		names[i] = strings.Clone(trim(field))
	}
	return names
}

// namesIDs matches what columns of IDs are called, beyond [usualNames].
var namesIDs = regexp.MustCompile(`^(\pL+[ _-])+(?i:ids?|uid|e-?mail)$|^\pL*\p{Ll}(Id|ID)$|^(?i:ids|users|emails|uuid|login|username|idfa|gaid|maid)$`)

// endsOfNamesIDs spare most IDs the slow [namesIDs].
var endsOfNamesIDs = []string{"id", "ids", "mail", "emails", "users", "login", "username", "idfa"}

// mayNameIDs reports whether an ID is rather the name of its column.
func mayNameIDs(id string) bool {
	name := plainName(id)
	if r, usual := usualNames[name]; usual {
		return r == roleID
	}
	return slices.ContainsFunc(endsOfNamesIDs, func(end string) bool { return strings.HasSuffix(name, end) }) && namesIDs.MatchString(id)
}
