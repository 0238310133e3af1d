package workbook

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

const noValue = "#N/A"

// A few bytes can repeat a long text, a long format or a wide table in every row. So the work on a sheet is counted, in
// bytes of text, and may be workPerByte times the size of the file, or workFree. Usual sheets need 10 to 100 times.
const (
	workPerByte = 2000
	workFree    = 64 << 20
	stepWork    = 8 // of a column in each row, and of a byte of a format in each cell
)

var errRepetitive = errors.New("its rows expand to far more text or columns than the size of the file accounts for: save the columns that you need as CSV (UTF-8)")

// Kind classifies a cell whose text differs both from what was typed and from what the spreadsheet shows.
type Kind uint8

const (
	Plain        Kind = iota
	Time              // a date, a time of day, or both
	Duration          // its text is in seconds
	Fraction          // shown like 1 1/2
	Scientific        // shown like 1.20E+06
	Uncalculated      // a formula whose result is not known
)

// Cell is a cell that has a value. Its text is empty only for a zero that its format hides.
type Cell struct {
	Column int // from 0
	Text   string
	Alias  string // the value as it is shown or as it is stored, whichever Text is not; of a date, the part that is shown, spelled like Text
	Kind   Kind

	InWords     bool // it is a time that is shown without digits, such as Monday
	IsTotal     bool // it is in the row of totals below a table
	Down, Right int  // how many more rows and columns it is merged over
}

// Sheet is an open sheet.
type Sheet struct {
	Name   string
	Others []string // the names of the other visible sheets

	book
	xml    *document
	merges map[position]position // the last cell by the first
	totals map[int][][2]int      // the first and last columns by the row
	room   int64                 // for more work
	widest int                   // the most cells that a row has had

	row    int
	hidden bool
	cells  []Cell
}

// Next returns the next row that is not empty and its number, from 1, or io.EOF. The cells are in the order of their
// columns, and the next call reuses their slice.
func (s *Sheet) Next() (cells []Cell, row int, err error) {
	for e := range s.xml.within(element{}) {
		if e.place == (place{"sheetData", "row"}) {
			before := s.row
			err := s.readRow(e)
			if err == nil && len(s.cells) > 0 {
				err = s.finishRow(before)
			}
			if s.xml.err = cmp.Or(s.xml.err, err); s.xml.err == nil && len(s.cells) > 0 {
				return s.cells, s.row, nil
			}
		}
	}
	return nil, s.row, s.xml.err
}

// Hidden reports whether the row that Next has returned is hidden, by hand or by a filter.
func (s *Sheet) Hidden() bool { return s.hidden }

// Close frees the temporary files. It does not close what the sheet is read from.
func (s *Sheet) Close() { s.shared.close() }

func (s *Sheet) readRow(row element) error {
	s.row, s.hidden, s.cells = s.row+1, row.flag("hidden"), s.cells[:0]
	number, unnumbered := strconv.ParseUint(row.attr("r"), 10, 30)
	if unnumbered == nil {
		s.row = int(number)
	}
	column, size := -1, 0
	for e := range s.xml.within(row) {
		if e.name != "c" {
			continue
		}
		at, ok := position{column: int32(column + 1)}, column+1 < columnsMax
		if name := e.attr("r"); name != "" {
			at, ok = positionOf(name)
		}
		if column = int(at.column); !ok || len(s.cells) > 0 && column <= s.cells[len(s.cells)-1].Column {
			return damaged(fmt.Errorf("the cell %.20q is out of place", e.attr("r")))
		}
		if unnumbered != nil {
			s.row = max(s.row, int(at.row))
		}
		cell, err := s.readCell(e)
		if err != nil {
			return err
		}
		if size += len(cell.Text); size > textMax || len(cell.Text) > cellMax {
			return errTooLarge
		}
		if cell.Column = column; cell.Text != "" || cell.Alias != "" {
			s.cells = append(s.cells, cell)
		}
	}
	return nil
}

// finishRow adds what the sheet says elsewhere about the cells of a row, and counts their work.
func (s *Sheet) finishRow(before int) error {
	if len(s.merges) > 0 && s.row <= before {
		return damaged(fmt.Errorf("row %d is out of place", s.row))
	}
	totals := s.totals[s.row]
	delete(s.totals, s.row)
	for i := range s.cells {
		c := &s.cells[i]
		if last, ok := s.merges[position{int32(s.row), int32(c.Column)}]; ok {
			c.Down, c.Right = int(last.row)-s.row, int(last.column)-c.Column
		}
		c.IsTotal = slices.ContainsFunc(totals, func(t [2]int) bool { return t[0] <= c.Column && c.Column <= t[1] })
		s.room -= int64(len(c.Text) + len(c.Alias))
	}
	s.widest = max(s.widest, len(s.cells))
	return s.Repeat(stepWork * s.widest)
}

// Repeat charges the sheet for bytes of text that the caller repeats, as for merged cells. It fails once the total exceeds
// the sheet's limit.
func (s *Sheet) Repeat(bytes int) error {
	if s.room -= int64(bytes); s.room < 0 {
		return errRepetitive
	}
	return nil
}

var booleans = map[string]string{"0": "FALSE", "false": "FALSE", "1": "TRUE", "true": "TRUE"}

func (s *Sheet) readCell(cell element) (Cell, error) {
	format, known := s.formatOf(cell.attr("s"))
	kind, value, hasValue, isFormula := cmp.Or(cell.attr("t"), "n"), "", false, false
	for e := range s.xml.within(cell) {
		switch e.name {
		case "is":
			return format.text(s.xml.richText(e))
		case "v":
			value, hasValue = string(s.xml.appendText(nil, e)), true
		case "f":
			isFormula = true
		}
	}
	if hasValue && (kind == "str" || kind == "inlineStr") {
		return format.text(unescape(value))
	}
	switch value = strings.TrimSpace(value); {
	case kind == "e":
		return Cell{Text: noValue}, nil
	case isFormula && (value == "" || s.stale && kind == "n" && value == "0"): // XlsxWriter's result of every formula
		return Cell{Text: noValue, Kind: Uncalculated}, nil
	case value == "":
		return Cell{}, nil
	case kind == "b" && booleans[value] != "":
		return Cell{Text: booleans[value]}, nil
	case kind == "d":
		if day, clock, ok := strings.Cut(value, "T"); ok && len(day) == len("2027-06-01") {
			value = day + " " + clock
		}
		return format.sectionOf(1).time(value, value), nil
	case kind == "s":
		if i, err := strconv.ParseUint(value, 10, 64); err == nil && i < s.shared.count {
			text, err := s.shared.at(i)
			if err != nil {
				return Cell{}, err
			}
			return format.text(text)
		}
	case kind == "n":
		number, err := strconv.ParseFloat(value, 64)
		if math.IsNaN(number) || math.IsInf(number, 0) {
			return Cell{Text: noValue}, nil
		}
		if known && err == nil {
			return format.sectionOf(number).number(number, s.from1904), s.Repeat(stepWork * len(format.code))
		}
	}
	return Cell{}, damaged(fmt.Errorf("the value %.40q of the cell %.20q does not fit its type or its style", value, cell.attr("r")))
}
