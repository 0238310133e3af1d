package columnar

import (
	"errors"
	"fmt"
	"io"
)

// cellBytesMax bounds the text of one value or list.
const cellBytesMax = 1 << 20

var errCellTooLarge = fmt.Errorf("it has more than %d bytes in one row", cellBytesMax)

// Cell is what a row has in one column.
type Cell struct {
	Kind   Kind
	IsList bool
	Texts  []string // the value, or those of the list; nulls are left out
	Times  []int64  // in place of Texts, if [Kind.IsTime]

	Nanoseconds int64 // to add to the last of Times, which are rounded up: 0 or less
}

// Rows reads the rows of a file in order. It must not be used after an error.
type Rows struct {
	file    *File
	columns []pages
	cells   []Cell
	group   int   // the next row group
	left    int64 // rows of the one before it
	skip    int64 // rows that are still to be left out
}

// Rows returns a reader of the columns with these positions in [File.Names]. It leaves out the first skip rows.
func (f *File) Rows(columns []int, skip int64) (_ *Rows, err error) {
	defer survive(&err)
	r := &Rows{file: f, skip: skip}
	for _, at := range columns {
		c, err := f.newColumn(f.columns[at])
		if err != nil {
			return nil, err
		}
		r.columns = append(r.columns, pages{column: c, file: f})
		r.cells = append(r.cells, Cell{Kind: c.kind, IsList: c.leaf.MaxRepetitionLevel() > 0})
	}
	for ; r.group < len(f.groups) && f.groups[r.group].NumRows <= r.skip; r.group++ {
		r.skip -= f.groups[r.group].NumRows
	}
	return r, nil
}

// Cells returns the cells of the current row. They have no values before the first call of Next. The slices are valid until the
// next row. The strings may be kept, and hold no page in memory.
func (r *Rows) Cells() []Cell { return r.cells }

// Next goes on to the next row, or returns io.EOF.
func (r *Rows) Next() (err error) {
	defer survive(&err)
	for ; r.skip >= 0; r.skip-- {
		if err := r.read(); err != nil {
			return err
		}
	}
	r.skip = 0
	return nil
}

func (r *Rows) read() error {
	for ; r.left == 0; r.group++ {
		if r.group == len(r.file.groups) {
			return io.EOF
		}
		r.left = r.file.groups[r.group].NumRows
		for i := 0; i < len(r.columns) && r.left > 0; i++ {
			if err := r.columns[i].open(&r.file.groups[r.group]); err != nil {
				return err
			}
		}
	}
	r.left--
	for i := range r.columns {
		if err := r.columns[i].row(&r.cells[i], r.left == 0); err != nil {
			return fmt.Errorf("column %q: %w", r.columns[i].name, err)
		}
	}
	return nil
}

// row puts the values of the next row into a cell. A list may continue on the next page.
func (p *pages) row(cell *Cell, isLast bool) error {
	cell.Texts, cell.Times = cell.Texts[:0], cell.Times[:0]
	for size := 0; size <= cellBytesMax; size++ { // it is 0 only before the first entry
		if p.entry == p.entries {
			switch err := p.turn(); {
			case err == io.EOF && size > 0 && isLast:
				return p.countCell(size)
			case err == io.EOF:
				return damaged(errors.New("it has fewer rows than its row group"))
			case err != nil:
				return err
			}
		}
		switch begins := p.repetitions == nil || p.repetitions[p.entry] == 0; {
		case begins && size > 0 && isLast:
			return damaged(errors.New("it has more rows than its row group"))
		case begins && size > 0:
			return p.countCell(size)
		case !begins && size == 0:
			return damaged(errors.New("it begins in the middle of a list"))
		}
		if p.definitions == nil || int(p.definitions[p.entry]) == p.leaf.MaxDefinitionLevel() {
			n, err := p.appendValue(cell)
			if err != nil {
				return damaged(err)
			}
			size += n
		}
		p.entry++
	}
	return errCellTooLarge
}

func (p *pages) countCell(size int) error { return p.file.inflate(int64(max(size-cellBytesFree, 0))) }

// appendValue adds the next value of the page to a cell, and returns its size.
func (p *pages) appendValue(cell *Cell) (size int, err error) {
	from, at, text := &p.values, p.value, new("")
	if p.value++; len(p.indexes) > 0 {
		at = int(p.indexes[at])
		from, text = &p.dictionary, &p.texts[at]
	}
	if p.time != nil {
		seconds, nanoseconds := p.time(from.at(at))
		cell.Times, cell.Nanoseconds = append(cell.Times, seconds), nanoseconds
		return 8, nil
	}
	if *text == "" {
		*text, err = p.text(from.at(at))
	}
	cell.Texts = append(cell.Texts, *text)
	return len(*text), err
}
