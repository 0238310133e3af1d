package columnar

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// Most writers end a page at 1 MiB, and DuckDB at 100 MiB.
const (
	pageBytesMax   = 128 << 20 // decompressed, and decoded
	pageValuesMax  = 16 << 20
	pageBytesUsual = 4 << 20 // more is believed only if the footer agrees
	headerBytesMax = 16 << 10

	// Early versions of parquet-mr left the header of the dictionary out of the size of a column.
	uncountedMax = 64
)

// pages reads the pages of one column, in one row group after another.
type pages struct {
	column
	file       *File
	page       // the current one
	chunk      *format.ColumnMetaData
	from       *bufio.Reader
	bytesLeft  int64 // as the footer has it
	valuesLeft int64 // likewise, nulls included
	dictionary values
	texts      []string // of the dictionary's values, once a row has had them

	stored, unpacked buffer
}

// buffer is room for one page after another.
type buffer []byte

func (b *buffer) take(size int) []byte {
	if size > pageBytesUsual { // not kept beside the values that it is decoded to
		return make([]byte, size)
	}
	*b = slices.Grow((*b)[:0], size)
	return (*b)[:size:size]
}

// open goes to the beginning of a row group.
func (p *pages) open(group *format.RowGroup) error {
	f, chunk := p.file, &group.Columns[p.leaf.Index()].MetaData
	if want := f.elements[p.leaf.Index()].Type.V; chunk.Type != want {
		return damaged(fmt.Errorf("a column of %s is stored as %s", want, chunk.Type))
	}
	start := chunk.DataPageOffset
	if at := chunk.DictionaryPageOffset; at > 0 && at < start {
		start = at
	}
	if start < 0 || chunk.TotalCompressedSize < 0 || chunk.TotalCompressedSize > f.size-start {
		return damaged(errors.New("a column lies outside the file"))
	}
	if p.from == nil {
		p.from = bufio.NewReaderSize(nil, 4*headerBytesMax)
	}
	p.from.Reset(io.NewSectionReader(f.from, start, min(chunk.TotalCompressedSize+uncountedMax, f.size-start)))
	p.chunk, p.bytesLeft, p.valuesLeft, p.texts = chunk, chunk.TotalCompressedSize, chunk.NumValues, p.texts[:0]
	return nil
}

// turn goes on to a page that has an entry left, or returns io.EOF.
func (p *pages) turn() error {
	for p.entry == p.entries {
		if p.valuesLeft <= 0 {
			return io.EOF
		}
		header, stored, err := p.read()
		if err == nil {
			err = p.decode(header, stored)
		}
		if _, ok := errors.AsType[unreadable](err); ok {
			return err
		} else if err != nil {
			return damaged(err)
		}
	}
	return nil
}

// unreadable is why a page that may be sound is not read.
type unreadable string

func (u unreadable) Error() string { return string(u) }

var errPageTooLarge = unreadable(fmt.Sprintf("a page has more than %d MiB or %d values: write the file with smaller row groups, "+
	"such as by row_group_offsets=500000 in fastparquet, or ROW_GROUP_SIZE 500000 in DuckDB", pageBytesMax>>20, pageValuesMax))

// read returns the next page as it is stored.
func (p *pages) read() (*format.PageHeader, []byte, error) {
	begin, err := p.from.Peek(headerBytesMax)
	if err != nil && err != io.EOF {
		return nil, nil, err
	}
	var header format.PageHeader
	encoded := compact.NewReaderFromBytes(begin)
	if err := thrift.NewDecoder(encoded).Decode(&header); err != nil {
		return nil, nil, fmt.Errorf("page header: %w", err)
	}
	_, _ = p.from.Discard(encoded.BytesRead()) // they are in the buffer
	size, unpacked := int64(header.CompressedPageSize), int64(header.UncompressedPageSize)
	if p.bytesLeft -= size; header.Type != format.DictionaryPage {
		p.bytesLeft -= int64(encoded.BytesRead())
	}
	switch {
	case min(size, unpacked, p.bytesLeft) < 0 || unpacked > max(p.chunk.TotalUncompressedSize, pageBytesUsual):
		return nil, nil, errors.New("a page is larger than its column")
	case max(size, unpacked) > pageBytesMax:
		return nil, nil, errPageTooLarge
	}
	if err := p.file.inflate(max(size, unpacked)); err != nil {
		return nil, nil, err
	}
	stored := p.stored.take(int(size))
	if _, err := io.ReadFull(p.from, stored); err != nil {
		return nil, nil, err
	}
	if header.CRC != 0 && uint32(header.CRC) != crc32.ChecksumIEEE(stored) {
		return nil, nil, errors.New("a page does not match its checksum")
	}
	return &header, stored, nil
}

func (p *pages) decode(header *format.PageHeader, stored []byte) error {
	size := int(header.UncompressedPageSize)
	switch {
	case header.Type == format.DictionaryPage && header.DictionaryPageHeader.Valid:
		return p.decodeDictionary(&header.DictionaryPageHeader.V, stored, size)
	case header.Type == format.DataPage && header.DataPageHeader.Valid:
		return p.decodeV1(&header.DataPageHeader.V, stored, size)
	case header.Type == format.DataPageV2 && header.DataPageHeaderV2.Valid:
		return p.decodeV2(&header.DataPageHeaderV2.V, stored, size)
	}
	return fmt.Errorf("a page is of type %d", header.Type)
}
