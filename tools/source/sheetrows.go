package source

import (
	"slices"
	"strings"

	"headcount/tools/workbook"
)

// unnamedColumnsMax is the last position at which a column without a name belongs to a table, so that a stray cell at the end of
// the header does not make every row long.
const unnamedColumnsMax = 64

// sheetRows gives the rows of a sheet as a CSV of it would have them, except that merged cells below the header all have
// their value.
type sheetRows struct {
	sheet   *workbook.Sheet
	file    *File
	table   *namedRows // nil: the header is not found yet
	columns []int      // of the sheet, by the field

	// The last row.
	cells  []workbook.Cell
	line   int
	again  bool // it comes next, though it was read
	fields []field
	texts  []string

	refusal string // a word such as "unsubscribed" beside the last row; "": none

	merges []merge // the latest in each field
}

type field struct {
	workbook.Cell
	fromAbove bool // it is merged with the row above
	covered   bool // by a merged cell with another value
}

type merge struct {
	workbook.Cell
	first int // row
}

func (m *merge) covers(row int) bool { return m.Down+m.Right > 0 && row <= m.first+m.Down }

func firstColumns(n int) []int {
	columns := make([]int, n)
	for i := range columns {
		columns[i] = i
	}
	return columns
}

func (s *sheetRows) next() (r row, err error) {
	if !s.again {
		if s.cells, s.line, err = s.sheet.Next(); err != nil {
			return r, err
		}
	}
	if s.again = false; s.table == nil {
		s.readNames()
	} else {
		err = s.readFields()
	}
	return row{fields: s.texts, line: s.line, plain: true}, err
}

// readNames reads a row that may be the header.
func (s *sheetRows) readNames() {
	s.columns = firstColumns(min(s.cells[len(s.cells)-1].Column+1, unnamedColumnsMax))
	s.texts = make([]string, len(s.columns))
	for _, c := range s.cells {
		if c.Column < unnamedColumnsMax {
			s.texts[c.Column] = c.Text
		} else {
			s.columns, s.texts = append(s.columns, c.Column), append(s.texts, c.Text)
		}
	}
}

func (s *sheetRows) readFields() error {
	notes := s.file.Notes
	clear(s.fields)
	s.refusal = ""
	mergedTo := -1 // merged cells do not overlap
	for _, c := range s.cells {
		at, found := slices.BinarySearch(s.columns, c.Column)
		switch {
		case !found && c.Text == "":
		case !found:
			notes.tell("row %d has %.40q in a column without a name, beside the table, and such cells are not read", s.line, c.Text)
			if isRefusal(trim(c.Text)) {
				s.refusal = c.Text
			}
		case c.IsTotal:
			notes.tell("row %d has the totals of a table, such as %.40q, and they are not read", s.line, c.Text)
		default:
			s.fields[at].Cell = c
		}
		if c.Down+c.Right > 0 && !c.IsTotal && c.Column > mergedTo {
			for mergedTo = c.Column + c.Right; at < len(s.columns) && s.columns[at] <= mergedTo; at++ {
				if !s.merges[at].covers(s.line) {
					s.merges[at] = merge{c, s.line}
				}
			}
		}
	}
	repeated := 0
	s.texts = s.texts[:0]
	for at := range s.fields {
		f := &s.fields[at]
		if m := &s.merges[at]; m.covers(s.line) && trim(f.Text) == "" {
			f.Cell, f.fromAbove = m.Cell, m.first < s.line
			repeated += len(m.Text)
		} else if m.covers(s.line) {
			f.covered = f.Text != m.Text
		}
		s.texts = append(s.texts, f.Text)
	}
	s.useAliases()
	return s.sheet.Repeat(repeated)
}

// useAliases lets a condition name a value either as it is shown or as it is stored. A record that is wanted keeps the
// texts of its roles.
func (s *sheetRows) useAliases() {
	for _, c := range s.table.sieve.columns {
		if !c.tested() || s.fields[c.at].Alias == "" {
			continue
		}
		names := func(given []string, text string) bool {
			return slices.ContainsFunc(given, func(value string) bool { return value == text || !c.exact && strings.EqualFold(value, text) })
		}
		f, hasRole := s.fields[c.at], slices.Contains(s.table.at[:], c.at)
		if names(c.noneOf, f.Alias) || !hasRole && names(c.anyOf, f.Alias) && !names(c.noneOf, f.Text) {
			s.texts[c.at] = f.Alias
		}
	}
}
