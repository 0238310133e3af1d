// Package columnar reads some columns of a Parquet file row by row, with each value as text or as a time.
//
// parquet-go decodes the footer, the page headers and the values. Its own reader of pages allocates whatever size a header claims, and
// panics on some damaged files, so this package walks the pages itself: it checks each size against the footer and a
// bound before anything is allocated, and turns a panic into an error. Memory holds the footer, and one page and one
// dictionary of each column that is read.
//
// Neither library is safe for the pages. parquet-go 0.34 returns wrong numbers, without an error, for the 32-bit deltas that
// DuckDB writes, and its decoder cannot be replaced. arrow-go 18.9 refuses those files, accepts pages with wrong checksums,
// and lacks the older LZ4. The pages can be left to parquet-go once it decodes such deltas as [values.decode] does.
package columnar

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// Magic begins and ends a Parquet file, and EncryptedMagic one whose footer is encrypted.
const (
	Magic          = "PAR1"
	EncryptedMagic = "PARE"
)

var errEncrypted = errors.New("the Parquet file is encrypted: write it without encryption")

// File is a Parquet file whose footer has been read. It and its [Rows] are for one goroutine at a time.
type File struct {
	from    io.ReaderAt
	size    int64
	columns []*parquet.Column // at the top of the schema
	groups  []format.RowGroup
	names   []string // of columns
	rows    int64

	inflated int64 // see [File.inflate]

	elements   []*format.SchemaElement // of the leaves
	arrowTimes func() (map[string]reading, error)
	timedeltas func() map[string]bool
}

// Open reads the footer of a file.
func Open(from io.ReaderAt, size int64) (_ *File, err error) {
	defer survive(&err)
	if err := checkFooter(from, size); err != nil {
		return nil, err
	}
	file, err := parquet.OpenFile(from, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, damaged(err)
	}
	footer := file.Metadata()
	f := &File{from: from, size: size, columns: file.Root().Columns(), groups: footer.RowGroups}
	for _, c := range f.columns {
		f.names = append(f.names, c.Name())
	}
	for i := 1; i < len(footer.Schema); i++ {
		if e := &footer.Schema[i]; e.Type.Valid {
			f.elements = append(f.elements, e)
		}
	}
	arrow, _ := file.Lookup("ARROW:schema")
	pandas, _ := file.Lookup("pandas")
	f.arrowTimes = sync.OnceValues(func() (map[string]reading, error) { return arrowTimes(arrow) })
	f.timedeltas = sync.OnceValue(func() map[string]bool { return timedeltas(pandas) })
	for i, g := range f.groups {
		if f.rows += g.NumRows; g.NumRows < 0 || f.rows < 0 {
			return nil, damaged(fmt.Errorf("row group %d claims %d rows", i+1, g.NumRows))
		}
	}
	if f.rows != footer.NumRows && footer.NumRows != 0 { // early versions of parquet-rs wrote 0
		return nil, damaged(fmt.Errorf("it claims %d rows, and its row groups have %d", footer.NumRows, f.rows))
	}
	if err := f.checkRows(); err != nil {
		return nil, err
	}
	return f, nil
}

func leaves(c *parquet.Column) (all []*parquet.Column) {
	if c.Leaf() {
		return []*parquet.Column{c}
	}
	for _, child := range c.Columns() {
		all = append(all, leaves(child)...)
	}
	return all
}

// NumRows returns the number of rows.
func (f *File) NumRows() int64 { return f.rows }

// Names returns the names of the columns. The caller must not change them.
func (f *File) Names() []string { return slices.Clip(f.names) }

func damaged(err error) error {
	if errors.Is(err, io.EOF) { // callers take that for the end of the rows
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("the Parquet file is damaged (%w): copy or write it again", err)
}

// survive is deferred by what hands a file's bytes to parquet-go.
func survive(err *error) {
	if cause := recover(); cause != nil {
		*err = damaged(fmt.Errorf("%v", cause))
	}
}
