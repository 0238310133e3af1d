package columnar

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// Most writers end a page at 1 MiB, and DuckDB at 100 MiB.
const (
	pageBytesMax   = 128 << 20 // decompressed, and decoded
	pageValuesMax  = 16 << 20
	pageBytesUsual = 4 << 20 // more is believed only if the footer agrees
	headerBytesMax = 16 << 10
)

// pages reads the pages of one column in one row group.
type pages struct {
	column
	chunk      *format.ColumnMetaData
	from       *bufio.Reader
	bytesLeft  int64 // as the footer has it
	valuesLeft int64 // likewise, nulls included
	dictionary []string
	value      [1]parquet.Value // for readText
}

func (f *File) openPages(c column, group *format.RowGroup) (*pages, error) {
	chunk := &group.Columns[c.leaf.Index()].MetaData
	start := chunk.DataPageOffset
	if at := chunk.DictionaryPageOffset; at > 0 && at < start {
		start = at
	}
	if start < 0 || chunk.TotalCompressedSize < 0 || chunk.TotalCompressedSize > f.size-start {
		return nil, damaged(errors.New("a column lies outside the file"))
	}
	from := bufio.NewReaderSize(io.NewSectionReader(f.from, start, chunk.TotalCompressedSize), 4*headerBytesMax)
	return &pages{column: c, chunk: chunk, from: from, bytesLeft: chunk.TotalCompressedSize, valuesLeft: chunk.NumValues}, nil
}

// next returns the next page of values, or io.EOF.
func (p *pages) next() (next *page, err error) {
	for next == nil {
		if p.valuesLeft <= 0 {
			return nil, io.EOF
		}
		header, stored, err := p.read()
		if err == nil {
			next, err = p.decode(header, stored)
		}
		if _, ok := errors.AsType[unreadable](err); ok {
			return nil, err
		} else if err != nil {
			return nil, damaged(err)
		}
	}
	return next, nil
}

// unreadable is why a page that may be sound is not read.
type unreadable string

func (u unreadable) Error() string { return string(u) }

var errPageTooLarge = unreadable(fmt.Sprintf("a page has more than %d MiB or %d values: write the file with smaller pages or row groups", pageBytesMax>>20, pageValuesMax))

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
	p.bytesLeft -= int64(encoded.BytesRead()) + size
	switch {
	case min(size, unpacked, p.bytesLeft) < 0 || unpacked > max(p.chunk.TotalUncompressedSize, pageBytesUsual):
		return nil, nil, errors.New("a page is larger than its column")
	case max(size, unpacked) > pageBytesMax:
		return nil, nil, errPageTooLarge
	}
	stored := make([]byte, size)
	if _, err := io.ReadFull(p.from, stored); err != nil {
		return nil, nil, err
	}
	if header.CRC != 0 && uint32(header.CRC) != crc32.ChecksumIEEE(stored) {
		return nil, nil, errors.New("a page does not match its checksum")
	}
	return &header, stored, nil
}

// decode returns nil for a page that has no values of rows.
func (p *pages) decode(header *format.PageHeader, stored []byte) (*page, error) {
	size := int(header.UncompressedPageSize)
	switch {
	case header.Type == format.DictionaryPage && header.DictionaryPageHeader.Valid:
		return nil, p.decodeDictionary(&header.DictionaryPageHeader.V, stored, size)
	case header.Type == format.DataPage && header.DataPageHeader.Valid:
		return p.decodeV1(&header.DataPageHeader.V, stored, size)
	case header.Type == format.DataPageV2 && header.DataPageHeaderV2.Valid:
		return p.decodeV2(&header.DataPageHeaderV2.V, stored, size)
	}
	return nil, fmt.Errorf("a page is of type %d", header.Type)
}
