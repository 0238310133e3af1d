package source

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
)

// Format is how a file is written.
type Format string

// The formats.
const (
	AnyFormat Format = ""       // found out from the file
	CSV       Format = "csv"    // fields between commas or another character (RFC 4180)
	Copy      Format = "copy"   // the text format of PostgreSQL's COPY
	JSON      Format = "ndjson" // objects, one a line, in an array, or one after the other
)

// File is a [Source] of the memberships in one file, which a spreadsheet, a database, a program or a person may have
// written.
type File struct {
	From       io.Reader
	Path       string // for Name
	Format     Format
	Columns    []string    // of the columns with the ID, the segment, the expiry and the removal; see [File.findColumns]
	Header     []string    // the names of the columns of a file that does not name them; nil: it does
	Delimiter  rune        // between two fields of a CSV; 0: found out from the file
	Escapes    Escapes     // what a backslash means in a CSV
	Where      []Condition // that a record must meet to be read
	OrderBy    string      // the column with the time or the sequence number of each record; "": none
	Sheet      string      // of a workbook; "": the first
	AllRecords bool        // records are meant although they are hidden, say no, or differ in a status
	Stream     bool        // the records come one by one, so only the first lines tell how they are written
	Notes      *Notes      // shared by the files of an import; nil: no [Found] has a note, and no record is compared with earlier ones
	OptOuts    []string    // the titles of segments that hold those who have left, for which a record that says no is meant
	Values

	// At most one of these is set.
	Remove   bool     // every record ends its memberships
	RemoveIf *Removal // which values in the column of the removal do that; nil: true does, and false does not
	IDsOnly  bool     // a record is a user to erase or to look up: it has an ID, and no segment

	Lookup bool // with IDsOnly: nothing is written, so any table will do, and a list needs no header

	// What the names of its folders say.
	endsByFolder bool // they give the expiry, or a removal
	removed      bool // all records are removals
	unwanted     bool // they do not meet Where

	placePrefix, markPrefix string // of one of several files
	labelled                bool   // see [ReadLabelled]

	clock int64 // of a stream: the Unix time from which Expiry and ExpiryMax count
}

// Name implements [Source]. State files store the name, so an option that is not set must not change the name.
func (f *File) Name() string {
	expiry, capped := min(f.Expiry, 1), min(f.ExpiryMax, 1) // an import that continues gives the rest later ones
	name := fmt.Sprintf("%s %s by %q %q %q in %s {Instants:%+v Segment:%s Expiry:%d LowerCase:%t Verbatim:%t}",
		f.Format, f.Path, f.Columns, f.Header, f.Delimiter, f.Instants.Zone, f.Instants, f.Segment, expiry, f.LowerCase, f.Verbatim)
	if f.Escapes != AnyEscapes || f.Separators != "" || f.ExpiryUnit != 0 || capped != 0 {
		name += fmt.Sprintf(" {Escapes:%s Separators:%q ExpiryUnit:%s ExpiryMax:%d}", f.Escapes, f.Separators, f.ExpiryUnit, capped)
	}
	if len(f.Where) > 0 || f.Sheet != "" {
		name += fmt.Sprintf(" {Where:%+v Sheet:%q}", f.Where, f.Sheet)
	}
	if f.OrderBy != "" {
		name += fmt.Sprintf(" {OrderBy:%q}", f.OrderBy)
	}
	if f.Remove {
		name += " {Remove}"
	}
	if f.RemoveIf != nil {
		name += fmt.Sprintf(" {RemoveIf:%q}", f.RemoveIf.Values)
	}
	return name
}

func (f *File) notes() *Notes { return f.Notes }

// Estimate implements [Source].
func (f *File) Estimate(context.Context) int64 { return -1 }

// records gives the records of a file in order, and io.EOF at the end. Any other error ends the
// import. The record must be zero.
type records interface{ next(into *rawRecord) error }

// Read implements [Source]. A mark is a record's number, counted without the header.
func (f *File) Read(ctx context.Context, mark string, take func(Found) error) error {
	after, err := parseMark(mark)
	if err != nil {
		return err
	}
	input, err := f.withFieldsFound(ctx, mark != "" || f.Stream)
	if err != nil {
		return err
	}
	text, halved, err := f.plainText(input)
	if err != nil {
		return err
	}
	head, _ := f.headOf(text) // plainText has read it
	from, err := f.open(text, head)
	if err != nil {
		return err
	}
	return f.emitter("line", take).emitAll(ctx, from, after, halved)
}

// ErrEmptyFile is the error of a file with neither a header nor a record.
var ErrEmptyFile = errors.New("the file is empty")

// open finds out what the file is by its head.
func (f *File) open(text io.Reader, head []byte) (records, error) {
	begin, format := bytes.TrimSpace(head), f.formatOf(head)
	switch {
	case len(begin) == 0 && format != JSON && f.Header == nil:
		return nil, ErrEmptyFile
	case f.Format == AnyFormat && format == CSV && arrayBelow.Match(begin):
		return nil, errors.New("line 1 stands above a JSON array, and is not JSON: remove what is around the array")
	case format == JSON:
		return openObjects(text, head, &objects{file: f})
	}
	return f.table(text, head, format)
}

func (f *File) formatOf(head []byte) Format {
	switch {
	case f.Format != AnyFormat:
		return f.Format
	case hasObjects(bytes.TrimSpace(head)):
		return JSON
	}
	return CSV
}

// arrayBelow matches an array of objects below a comment or the like.
var arrayBelow = regexp.MustCompile(`^(.*\n){1,5}\[\s*\{\s*"`)

// hasObjects reports whether a file begins with JSON, or has an object soon below what is none.
func hasObjects(begin []byte) bool {
	if len(begin) > 0 && (begin[0] == '{' || begin[0] == '[') {
		return true
	}
	first := bytes.SplitN(begin, []byte("\n"), headerRowsMax)
	return slices.ContainsFunc(first, func(line []byte) bool { return bytes.HasPrefix(line, []byte("{")) && json.Valid(line) })
}

// parseMark reads a mark that is a number. An empty one is 0.
func parseMark(mark string) (int64, error) {
	if mark == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(mark, 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("the saved position %q is not a number: delete the state file to start from the beginning", mark)
	}
	return n, nil
}
