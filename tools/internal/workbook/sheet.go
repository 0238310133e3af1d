package workbook

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
)

const (
	columnsMax = 16384 // up to XFD
	noValue    = "#N/A"
)

// Sheet is an open sheet.
type Sheet struct {
	Name   string
	Others []string // the names of the other visible sheets

	book
	xml    *document
	row    int
	hidden bool
	cells  []string
}

// Next returns the next row that is not empty and its number, from 1, or io.EOF. The cells reach from column A to the
// last one that is not empty, and the next call reuses their slice.
func (s *Sheet) Next() (cells []string, row int, err error) {
	for e := range s.xml.within(element{}) {
		if e.place == (place{"sheetData", "row"}) {
			err := s.readRow(e)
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
	if number, err := strconv.ParseUint(row.attr("r"), 10, 30); err == nil {
		s.row = int(number)
	}
	column, size := 0, 0
	for e := range s.xml.within(row) {
		if e.name != "c" {
			continue
		}
		if column++; e.attr("r") != "" {
			column = columnOf(e.attr("r"))
		}
		if column <= len(s.cells) || column > columnsMax {
			return damaged(fmt.Errorf("the cell %.20q is out of place", e.attr("r")))
		}
		text, err := s.readCell(e)
		if err != nil {
			return err
		}
		if size += len(text); size > textMax {
			return errTooLarge
		}
		if text != "" {
			s.cells = append(s.cells, make([]string, column-len(s.cells))...)
			s.cells[column-1] = text
		}
	}
	return nil
}

// columnOf returns 28 for AB7, and 0 for what names no cell.
func columnOf(cell string) (column int) {
	for _, letter := range strings.TrimRight(cell, "0123456789") {
		if letter < 'A' || letter > 'Z' || column > columnsMax {
			return 0
		}
		column = 26*column + int(letter-'A') + 1
	}
	return column
}

var booleans = map[string]string{"0": "FALSE", "false": "FALSE", "1": "TRUE", "true": "TRUE"}

func (s *Sheet) readCell(cell element) (string, error) {
	kind, value, hasValue, isFormula := cmp.Or(cell.attr("t"), "n"), "", false, false
	for e := range s.xml.within(cell) {
		switch e.name {
		case "is":
			return s.xml.richText(e), nil
		case "v":
			value, hasValue = string(s.xml.appendText(nil, e)), true
		case "f":
			isFormula = true
		}
	}
	if hasValue && (kind == "str" || kind == "inlineStr") {
		return unescape(value), nil
	}
	switch value = strings.TrimSpace(value); {
	case kind == "e", isFormula && value == "":
		return noValue, nil
	case isFormula && s.stale && kind == "n" && value == "0": // XlsxWriter's result of every formula
		return noValue, nil
	case value == "":
		return "", nil
	case kind == "b" && booleans[value] != "":
		return booleans[value], nil
	case kind == "d":
		if day, clock, ok := strings.Cut(value, "T"); ok && len(day) == len("2027-06-01") {
			return day + " " + clock, nil
		}
		return value, nil
	case kind == "s":
		if i, err := strconv.ParseUint(value, 10, 64); err == nil && i < s.shared.count {
			return s.shared.at(i)
		}
	case kind == "n":
		number, err := strconv.ParseFloat(value, 64)
		if math.IsNaN(number) || math.IsInf(number, 0) {
			return noValue, nil
		}
		if format, ok := s.formatOf(cell.attr("s")); ok && err == nil {
			return format.text(number, s.from1904), nil
		}
	}
	return "", damaged(fmt.Errorf("the value %.40q of the cell %.20q does not fit its type or its style", value, cell.attr("r")))
}
