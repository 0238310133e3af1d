package columnar

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// page is a decoded data page. It has one entry for each value, null or empty list.
type page struct {
	entries     int
	repetitions []byte // of the entries; 0 begins a row; nil: each does
	definitions []byte // of the entries; the column's highest level stands for a value; nil: each has one

	// The values are in one of these.
	indexes []uint32 // into the dictionary
	values  parquet.ValueReader
}

var errShortPage = errors.New("a page has fewer values than it claims")

func (p *pages) decodeDictionary(header *format.DictionaryPageHeader, stored []byte, size int) error {
	data, err := decompress(p.chunk.Codec, stored, size)
	if err != nil {
		return err
	}
	count := int(header.NumValues)
	if count < 0 || count > len(data) && count > 2 { // only truth values take less than a byte
		return errShortPage
	} else if count > pageValuesMax {
		return errPageTooLarge
	} else if count == 0 {
		return nil
	}
	values, err := p.decodeValues(format.Plain, data, count)
	if err != nil {
		return err
	}
	p.dictionary = make([]string, count)
	for i := range p.dictionary {
		if p.dictionary[i], err = p.readText(values); err != nil {
			return err
		}
	}
	return nil
}

// decodeV1 decodes a page in which the levels are compressed with the values, each kind behind its length.
func (p *pages) decodeV1(header *format.DataPageHeader, stored []byte, size int) (*page, error) {
	data, err := decompress(p.chunk.Codec, stored, size)
	if err != nil {
		return nil, err
	}
	var levels [2][]byte
	encodings := [...]format.Encoding{header.RepetitionLevelEncoding, header.DefinitionLevelEncoding}
	for i, highest := range [...]int{p.leaf.MaxRepetitionLevel(), p.leaf.MaxDefinitionLevel()} {
		if highest == 0 {
			continue
		}
		if encodings[i] != format.RLE {
			return nil, unreadable(fmt.Sprintf("its nulls are in the encoding %s, which is not read: write the file with a newer program", encodings[i]))
		}
		if levels[i], data, err = cutSized(data); err != nil {
			return nil, err
		}
	}
	return p.decodeData(int(header.NumValues), levels[0], levels[1], header.Encoding, data)
}

// decodeV2 decodes a page in which the levels stand uncompressed before the values.
func (p *pages) decodeV2(header *format.DataPageHeaderV2, stored []byte, size int) (_ *page, err error) {
	repetitions, definitions := int(header.RepetitionLevelsByteLength), int(header.DefinitionLevelsByteLength)
	levels := repetitions + definitions
	if min(repetitions, definitions) < 0 || levels > min(len(stored), size) {
		return nil, errShortPage
	}
	data := stored[levels:]
	if !header.IsCompressed.Valid || header.IsCompressed.V {
		if data, err = decompress(p.chunk.Codec, data, size-levels); err != nil {
			return nil, err
		}
	}
	return p.decodeData(int(header.NumValues), stored[:repetitions], stored[repetitions:levels], header.Encoding, data)
}

func cutSized(data []byte) (part, rest []byte, err error) {
	if len(data) < 4 || int64(binary.LittleEndian.Uint32(data)) > int64(len(data)-4) {
		return nil, nil, errShortPage
	}
	end := 4 + int(binary.LittleEndian.Uint32(data))
	return data[4:end], data[end:], nil
}

func (p *pages) decodeData(entries int, repetitions, definitions []byte, encoding format.Encoding, data []byte) (_ *page, err error) {
	if p.valuesLeft -= int64(entries); entries < 0 || p.valuesLeft < 0 {
		return nil, errors.New("a page has more values than its column")
	} else if entries > pageValuesMax {
		return nil, errPageTooLarge
	}
	decoded := &page{entries: entries}
	if decoded.repetitions, err = decodeLevels(repetitions, p.leaf.MaxRepetitionLevel(), entries); err != nil {
		return nil, err
	}
	if decoded.definitions, err = decodeLevels(definitions, p.leaf.MaxDefinitionLevel(), entries); err != nil {
		return nil, err
	}
	count := entries
	for _, level := range decoded.definitions {
		if int(level) < p.leaf.MaxDefinitionLevel() {
			count--
		}
	}
	switch {
	case count == 0:
	//lint:ignore SA1019 Spark and Hive still write it
	case encoding == format.PlainDictionary || encoding == format.RLEDictionary:
		if len(data) == 0 {
			return nil, errShortPage
		}
		decoded.indexes, err = decodeRuns[uint32](data[1:], int(data[0]), count, len(p.dictionary)-1)
	default:
		decoded.values, err = p.decodeValues(encoding, data, count)
	}
	return decoded, err
}

// decodeValues decodes so many values that are not null.
func (p *pages) decodeValues(encoding format.Encoding, data []byte, count int) (parquet.ValueReader, error) {
	kind := p.leaf.Type()
	if err := checkEncoded(encoding, data, count); err != nil {
		return nil, err
	}
	size := (count*bitsOf(kind) + 7) / 8
	if encoding == format.Plain && kind.Kind() != parquet.ByteArray {
		data = data[:min(size, len(data))] // some writers pad a page
	}
	values, err := kind.Decode(kind.NewValues(nil, nil), data, parquet.LookupEncoding(encoding))
	if err != nil {
		return nil, err
	}
	// A page that is made of too few would show what else is in their buffer.
	if decoded, offsets := values.Data(); len(decoded) < size || kind.Kind() == parquet.ByteArray && len(offsets) <= count {
		return nil, errShortPage
	}
	return kind.NewPage(0, count, values).Values(), nil
}

// bitsOf returns the size in which a value is stored, 0 if it varies.
func bitsOf(t parquet.Type) int {
	return [...]int{
		parquet.Boolean: 1, parquet.Int32: 32, parquet.Int64: 64, parquet.Int96: 96, parquet.Float: 32, parquet.Double: 64,
		parquet.FixedLenByteArray: 8 * t.Length(),
	}[t.Kind()]
}

func (p *pages) readText(from parquet.ValueReader) (string, error) {
	if n, err := from.ReadValues(p.value[:]); n == 0 {
		if err == nil || err == io.EOF {
			err = errShortPage
		}
		return "", err
	}
	return p.text(p.value[0]), nil
}
