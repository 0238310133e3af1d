package workbook

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
)

const (
	columnsMax = 16384   // up to XFD
	mergesMax  = 2 << 20 // two in each row that a sheet can have
)

// position is the position of a cell. Rows count from 1, and columns from 0.
type position struct{ row, column int32 }

// positionOf returns row 7 and column 27 for AB7. The row is 0 if the name has none.
func positionOf(name string) (p position, ok bool) {
	letters := strings.TrimRight(name, "0123456789")
	for _, letter := range []byte(strings.ReplaceAll(letters, "$", "")) {
		if letter |= ' '; letter < 'a' || letter > 'z' || p.column > columnsMax {
			return p, false
		}
		p.column = 26*p.column + int32(letter-'a') + 1
	}
	row, _ := strconv.ParseUint(name[len(letters):], 10, 30)
	p.row, p.column = int32(row), p.column-1
	return p, 0 <= p.column && p.column < columnsMax
}

// areaOf returns the corners of an area such as A2:B7.
func areaOf(name string) (first, last position, err error) {
	from, to, found := strings.Cut(name, ":")
	if !found {
		to = from
	}
	a, okA := positionOf(from)
	b, okB := positionOf(to)
	if !okA || !okB || a.row == 0 || b.row == 0 {
		return a, b, damaged(fmt.Errorf("%.40q is not a range of cells", name))
	}
	return position{min(a.row, b.row), min(a.column, b.column)}, position{max(a.row, b.row), max(a.column, b.column)}, nil
}

// readMerges finds the merged cells, which a sheet lists behind its rows. Parsing takes ten times as long as searching,
// and most sheets have none.
func (s *Sheet) readMerges(file string) error {
	d, err := s.open(file)
	if err != nil || !mayContain(d.input.R, []byte("mergeCell")) {
		return err
	}
	if d, err = s.open(file); err != nil {
		return err
	}
	s.merges = map[position]position{}
	for e := range d.within(element{}) {
		if e.place == (place{"mergeCells", "mergeCell"}) {
			first, last, err := areaOf(e.attr("ref"))
			if err != nil {
				return err
			}
			if s.merges[first] = last; len(s.merges) > mergesMax {
				return errTooLarge
			}
		}
	}
	if d.err != io.EOF {
		return d.err
	}
	return nil
}

// mayContain reports whether a text contains a word. It also reports true if the text cannot be read.
func mayContain(text io.Reader, word []byte) bool {
	buffer := make([]byte, 64<<10)
	for {
		n, err := text.Read(buffer[len(word):]) // behind the end of what came before
		if read := buffer[:len(word)+n]; err != nil || bytes.Contains(read, word) {
			return err != io.EOF || bytes.Contains(read, word)
		}
		copy(buffer, buffer[n:n+len(word)])
	}
}

// readTotals finds the rows of totals, of which the sheet's tables may end with one each.
func (s *Sheet) readTotals(file string) error {
	if !s.has(relationsFile(file)) {
		return nil
	}
	related, err := s.relationsOf(file)
	s.totals = map[int][][2]int{}
	seen := map[string]bool{}
	for _, to := range related.byID {
		if err != nil || to.kind != "table" || seen[keyOf(to.file)] || !s.has(to.file) {
			continue
		}
		seen[keyOf(to.file)] = true
		err = s.scan(to.file, visitors{{"", "table"}: func(e element) {
			if first, last, err := areaOf(e.attr("ref")); err == nil && e.flag("totalsRowCount") {
				s.totals[int(last.row)] = append(s.totals[int(last.row)], [2]int{int(first.column), int(last.column)})
			}
		}})
	}
	return err
}
