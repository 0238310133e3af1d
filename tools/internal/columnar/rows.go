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
}

// Rows reads the rows of a file in order. It is of no use after an error.
type Rows struct {
	file    *File
	cursors []cursor
	cells   []Cell
	group   int   // the next row group
	left    int64 // rows of the one before it
	skip    int64 // rows that are still to be left out
}

// Rows returns a reader of the columns with these positions in [File.Names]. It leaves out the first skip rows.
func (f *File) Rows(columns []int, skip int64) (*Rows, error) {
	r := &Rows{file: f, skip: skip}
	for _, at := range columns {
		c, err := newColumn(f.columns[at])
		if err != nil {
			return nil, err
		}
		r.cursors = append(r.cursors, cursor{column: c})
		r.cells = append(r.cells, Cell{Kind: c.kind(), IsList: c.leaf.MaxRepetitionLevel() > 0})
	}
	for ; r.group < len(f.groups) && f.groups[r.group].NumRows <= r.skip; r.group++ {
		r.skip -= f.groups[r.group].NumRows
	}
	return r, nil
}

// Cells returns those of the current row, which have no texts before the first. The slices are valid until the next.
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

func (r *Rows) read() (err error) {
	for ; r.left == 0; r.group++ {
		if r.group == len(r.file.groups) {
			return io.EOF
		}
		r.left = r.file.groups[r.group].NumRows
		for i := 0; i < len(r.cursors) && r.left > 0; i++ {
			c := &r.cursors[i]
			if c.pages, err = r.file.openPages(c.column, &r.file.groups[r.group]); err != nil {
				return err
			}
		}
	}
	r.left--
	for i := range r.cursors {
		c := &r.cursors[i]
		if r.cells[i].Texts, err = c.row(r.cells[i].Texts[:0], r.left == 0); err != nil {
			return fmt.Errorf("column %q: %w", c.column.name, err)
		}
	}
	return nil
}

// cursor is a place in one column.
type cursor struct {
	column column
	pages  *pages
	page   page
	at     int // the next entry of the page
}

// row appends the values of the next row. A list may continue on the next page.
func (c *cursor) row(texts []string, isLast bool) ([]string, error) {
	for size := 0; size <= cellBytesMax; size++ { // it is 0 only before the first entry
		switch err := c.turn(); {
		case err == io.EOF && size > 0 && isLast:
			return texts, nil
		case err == io.EOF:
			return nil, damaged(errors.New("it has fewer rows than its row group"))
		case err != nil:
			return nil, err
		}
		switch begins := c.page.repetitions == nil || c.page.repetitions[c.at] == 0; {
		case begins && size > 0 && isLast:
			return nil, damaged(errors.New("it has more rows than its row group"))
		case begins && size > 0:
			return texts, nil
		case !begins && size == 0:
			return nil, damaged(errors.New("it begins in the middle of a list"))
		}
		if c.page.definitions == nil || int(c.page.definitions[c.at]) == c.column.leaf.MaxDefinitionLevel() {
			text, err := c.value()
			if err != nil {
				return nil, damaged(err)
			}
			texts, size = append(texts, text), size+len(text)
		}
		c.at++
	}
	return nil, errCellTooLarge
}

// turn goes on to a page that has an entry left, or returns io.EOF.
func (c *cursor) turn() error {
	for c.at == c.page.entries {
		next, err := c.pages.next()
		if err != nil {
			return err
		}
		c.page, c.at = *next, 0
	}
	return nil
}

func (c *cursor) value() (string, error) {
	if c.page.values != nil {
		return c.pages.readText(c.page.values)
	}
	text := c.pages.dictionary[c.page.indexes[0]]
	c.page.indexes = c.page.indexes[1:]
	return text, nil
}
