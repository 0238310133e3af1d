package source

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"headcount/tools/internal/parts"
	"headcount/tools/internal/workbook"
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
	sheet, err := workbook.Open(file, part.Size, f.Sheet)
	if err != nil {
		return err
	}
	defer sheet.Close()
	from, err := f.openSheet(sheet)
	switch others := f.Sheet == "" && len(sheet.Others) > 0; {
	case err != nil && others:
		return fmt.Errorf("the sheet %q: %v; --sheet chooses another of %.200q", sheet.Name, err, sheet.Others)
	case err != nil:
		return err
	case others:
		f.Notes.warn(warnOtherSheets, "only the sheet %q is read, and not %.200q: say which to read with --sheet", sheet.Name, sheet.Others)
	}
	return f.emitter("row", take).emitAll(ctx, from, after, false)
}

// openSheet finds the header.
func (f *File) openSheet(sheet *workbook.Sheet) (records, error) {
	from := &sheetRows{sheet: sheet, file: f}
	first, err := from.next()
	if err == io.EOF {
		return nil, errEmptyFile
	} else if err != nil {
		return nil, err
	}
	h := header{}
	if from.again = &first; f.Header == nil {
		h, err = f.findHeader(from)
	} else {
		h, err = f.givenHeader()
	}
	if err != nil {
		return nil, err
	}
	if h.skip == 0 {
		from.again = &first
	}
	t, err := f.newNamedRows(h)
	t.rows, from.header = from, &h
	return t, err
}

// sheetRows gives the rows of a sheet as a CSV of it would have them.
type sheetRows struct {
	sheet  *workbook.Sheet
	again  *row    // comes next, though it was read
	header *header // nil: not found yet
	file   *File
}

func (s *sheetRows) next() (r row, err error) {
	if s.again != nil {
		r, s.again = *s.again, nil
	} else if r.fields, r.line, err = s.sheet.Next(); err != nil {
		return r, err
	}
	if r.plain = true; s.header == nil {
		return r, nil
	}
	if s.sheet.Hidden() {
		s.file.Notes.warn(warnHiddenRow, "row %d is hidden or filtered out, and such rows are read all the same: choose the records with --where", r.line)
	}
	width := len(s.header.names)
	if len(r.fields) > width {
		s.file.Notes.warn(warnBesideTable, "row %d has %.40q beyond the last column that has a name, and such cells are not read", r.line, r.fields[len(r.fields)-1])
	}
	r.fields = slices.Concat(r.fields, make([]string, max(width-len(r.fields), 0)))[:width]
	for _, what := range [...]role{roleID, roleSegment} {
		if at := s.header.at[what]; at >= 0 && !s.file.Verbatim && len(r.fields[at]) == len(time.DateTime) {
			if _, err := time.Parse(time.DateTime, r.fields[at]); err == nil {
				r.problem = fmt.Sprintf("its %s is the date %s, as a spreadsheet makes of 3-1 or MARCH1: write it as text, or say --verbatim", what, r.fields[at])
			}
		}
	}
	return r, nil
}
