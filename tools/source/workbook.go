package source

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"headcount/tools/parts"
	"headcount/tools/workbook"
)

// Workbook is the format of Excel since 2007. [Files] reads it, and [File] does not.
const Workbook Format = "xlsx"

// readWorkbook is [File.Read] for a sheet of a workbook.
func (f *File) readWorkbook(ctx context.Context, part parts.Part, mark string, take func(Found) error) error {
	after, err := parseMark(mark)
	if err != nil {
		return err
	}
	file, err := part.OpenAt()
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	sheet, err := workbook.Open(interruptible{ctx, file}, part.Size, f.Sheet)
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	defer sheet.Close()
	from, err := f.openSheet(sheet)
	switch others := f.Sheet == "" && len(sheet.Others) > 0; {
	case err != nil && others:
		return fmt.Errorf("the sheet %q: %v; --sheet chooses another of %.200q", sheet.Name, err, sheet.Others)
	case err != nil:
		return err
	case others:
		if err := f.doubtSheets(interruptible{ctx, file}, part.Size, sheet); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
		f.Notes.tell("only the sheet %q is read, because no other has the columns", sheet.Name)
	}
	return f.emitter("row", take).emitAll(ctx, from, after, sheet.HasUTF16)
}

// sheetsLookedMax is in how many other sheets records are looked for. Each reads all shared texts of the workbook again.
const sheetsLookedMax = 8

// doubtSheets doubts a workbook whose other sheets may have records too.
func (f *File) doubtSheets(file io.ReaderAt, size int64, first *workbook.Sheet) error {
	quiet := *f
	quiet.Notes = nil
	for i, name := range first.Others {
		if i == sheetsLookedMax || quiet.hasRecords(file, size, name) {
			return fmt.Errorf("the sheet %q may have records too, beside %q: say which to read with --sheet", name, first.Name)
		}
	}
	return nil
}

// hasRecords reports whether a sheet has the columns and a row below them, or cannot be opened.
func (f *File) hasRecords(file io.ReaderAt, size int64, name string) bool {
	sheet, err := workbook.Open(file, size, name)
	if err != nil {
		return true
	}
	defer sheet.Close()
	from, err := f.openSheet(sheet)
	return err == nil && from.next(new(rawRecord)) != io.EOF
}

// interruptible fails once a context has ended, since a large workbook is read for long before its first row.
type interruptible struct {
	ctx  context.Context
	file io.ReaderAt
}

func (i interruptible) ReadAt(p []byte, at int64) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.file.ReadAt(p, at)
}

// openSheet finds the header.
func (f *File) openSheet(sheet *workbook.Sheet) (records, error) {
	from := &sheetRows{sheet: sheet, file: f}
	if _, err := from.next(); err == io.EOF {
		return nil, ErrEmptyFile
	} else if err != nil {
		return nil, err
	}
	var h header
	var err error
	if from.again = true; f.Header == nil {
		h, err = f.findHeader(from)
	} else {
		h, err = f.givenHeader()
		from.columns = firstColumns(len(h.names))
	}
	if err != nil {
		return nil, err
	}
	t, err := f.newNamedRows(h)
	t.rows, from.table, from.again = from, t, h.skip == 0
	from.fields, from.merges = make([]field, len(h.names)), make([]merge, len(h.names))
	return sheetRecords{from}, err
}

// sheetRecords refuses the records of a sheet that may not mean what their texts say.
type sheetRecords struct{ *sheetRows }

func (s sheetRecords) next(r *rawRecord) error {
	if err := s.table.next(r); err != nil {
		return err
	}
	if r.unwanted {
		for _, c := range s.table.sieve.columns {
			if problem := spellingProblem(c.name, c.anyOf, s.fields[c.at]); problem != "" {
				return fmt.Errorf("row %d: %s", s.line, problem)
			}
		}
		return nil
	}
	if r.empty {
		for at := range s.merges {
			if s.merges[at].first == s.line { // the names of a repeated header are no values
				s.merges[at] = merge{}
			}
		}
		return nil
	}
	if s.sheet.Hidden() {
		s.file.doubtChoice(r, "it is hidden or filtered out")
	}
	if s.refusal != "" && !s.file.leaves(r) {
		s.file.doubtChoice(r, "a cell beside the table says %.40q, in a column that needs a name", s.refusal)
	}
	for what, at := range s.table.at {
		if at >= 0 {
			r.problem = cmp.Or(s.cellProblem(at), s.roleProblem(r, role(what), s.fields[at]), r.problem)
		}
	}
	for _, c := range s.table.sieve.columns {
		if c.tested() {
			r.problem = cmp.Or(s.cellProblem(c.at), spellingProblem(c.name, c.noneOf, s.fields[c.at]), r.problem)
		}
	}
	return nil
}

// cellProblem says why merged cells or a formula leave a field that is read in doubt.
func (s sheetRecords) cellProblem(at int) string {
	const advice = ": unmerge the cells, and give each its value"
	switch f, name := s.fields[at], s.table.names[at]; {
	case f.Kind == workbook.Uncalculated:
		return fmt.Sprintf("its %.100q is a formula for which the workbook stores no result, or stores 0 and is marked for recalculation: open the workbook in a spreadsheet, and save it", name)
	case f.covered:
		return fmt.Sprintf("its %.100q has a value of its own, %.40q, below a merged cell that shows another value%s", name, f.Text, advice)
	case f.Text != "" && f.Column != s.columns[at] && slices.Contains(s.table.at[:], at): // as by a heading across the table
		return fmt.Sprintf("its %.100q is part of the merged cell %.40q, which begins in another column%s", name, f.Text, advice)
	case f.Text == "" && s.fields[s.table.at[roleID]].fromAbove: // what a row above says of the user may hold here too
		return fmt.Sprintf("its ID is merged with the row above, and its %.100q is empty%s", name, advice)
	}
	return ""
}

// retyped says what a spreadsheet has made of a name that was typed.
var retyped = map[workbook.Kind]string{
	workbook.Time:       "the date or time %.40s (a spreadsheet converts text such as 3-1, MARCH1 or 16:9 to a date or time)",
	workbook.Duration:   "a duration of %s seconds (a spreadsheet converts text such as 25:34 to a duration)",
	workbook.Fraction:   "%s shown as a fraction (a spreadsheet converts text such as 1 1/2 to a number)",
	workbook.Scientific: "%s shown with an exponent (a spreadsheet converts text such as 12E5 to a number)",
}

func (s sheetRecords) roleProblem(r *rawRecord, what role, f field) string {
	switch {
	case what > roleSegment || s.file.Verbatim || retyped[f.Kind] == "":
	case what == roleID && f.Kind == workbook.Scientific && rounded(f.Alias):
		r.texts[roleID] = f.Alias // which stops the import, as in a CSV
	default:
		return fmt.Sprintf("its %s is "+retyped[f.Kind]+": write it as text, or say --verbatim", what, f.Text)
	}
	return ""
}

var (
	readTime   = regexp.MustCompile(`^(\d{4}-\d\d-\d\d|(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d(\.\d+)?)$`)
	readNumber = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
)

// spellingProblem says that one of the values of a column's conditions may be a text that only the sheet shows.
func spellingProblem(column string, values []string, f field) string {
	spelling := readNumber
	if f.Kind == workbook.Time {
		spelling = readTime
	} else if f.Kind != workbook.Duration && f.Kind != workbook.Fraction {
		return ""
	}
	for _, given := range values {
		if (f.InWords && given != "" || strings.ContainsAny(given, "0123456789")) && !spelling.MatchString(given) {
			return fmt.Sprintf("its %.100q is read as %.40s, whatever the sheet shows, so --where cannot compare it with %.40q: write the value in that form", column, f.Text, given)
		}
	}
	return ""
}
