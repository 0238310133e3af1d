package columnar

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/parquet-go/parquet-go/format"
)

// page is a decoded data page. It has one entry for each value, null or empty list.
type page struct {
	entries     int
	repetitions []byte // of the entries; 0 begins a row; nil: each does
	definitions []byte // of the entries; the column's highest level stands for a value; nil: each has one

	indexes []uint32 // into the dictionary; none: the page has its own values
	values  values

	entry, value int // the next to be read
}

var errShortPage = errors.New("a page has fewer values than it claims")

func (p *pages) decodeDictionary(header *format.DictionaryPageHeader, stored []byte, size int) error {
	data, err := decompress(&p.unpacked, p.chunk.Codec, stored, size)
	if err != nil {
		return err
	}
	count := int(header.NumValues)
	if count < 0 || count > len(data) && count > 2 { // only truth values take less than a byte
		return errShortPage
	} else if count > pageValuesMax {
		return errPageTooLarge
	}
	p.texts = slices.Grow(p.texts[:0], count)[:count]
	if clear(p.texts); count == 0 {
		return nil
	}
	return p.dictionary.decode(p.leaf.Type(), format.Plain, data, count)
}

// decodeV1 decodes a page in which the levels are compressed with the values, each kind behind its length.
func (p *pages) decodeV1(header *format.DataPageHeader, stored []byte, size int) error {
	data, err := decompress(&p.unpacked, p.chunk.Codec, stored, size)
	if err != nil {
		return err
	}
	var levels [2][]byte
	encodings := [...]format.Encoding{header.RepetitionLevelEncoding, header.DefinitionLevelEncoding}
	for i, highest := range [...]int{p.leaf.MaxRepetitionLevel(), p.leaf.MaxDefinitionLevel()} {
		if highest == 0 {
			continue
		}
		if encodings[i] != format.RLE {
			return unreadable(fmt.Sprintf("its nulls are in the encoding %s, which is not read: write the file with a newer program", encodings[i]))
		}
		if levels[i], data, err = cutSized(data); err != nil {
			return err
		}
	}
	return p.decodeData(int(header.NumValues), levels[0], levels[1], header.Encoding, data)
}

// decodeV2 decodes a page in which the levels stand uncompressed before the values.
func (p *pages) decodeV2(header *format.DataPageHeaderV2, stored []byte, size int) (err error) {
	repetitions, definitions := int(header.RepetitionLevelsByteLength), int(header.DefinitionLevelsByteLength)
	levels := repetitions + definitions
	if min(repetitions, definitions) < 0 || levels > min(len(stored), size) {
		return errShortPage
	}
	data := stored[levels:]
	if !header.IsCompressed.Valid || header.IsCompressed.V {
		if data, err = decompress(&p.unpacked, p.chunk.Codec, data, size-levels); err != nil {
			return err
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

func (p *pages) decodeData(entries int, repetitions, definitions []byte, encoding format.Encoding, data []byte) (err error) {
	if p.valuesLeft -= int64(entries); entries < 0 || p.valuesLeft < 0 {
		return errors.New("a page has more values than its column")
	} else if entries > pageValuesMax {
		return errPageTooLarge
	}
	p.entries, p.entry, p.value, p.indexes = entries, 0, 0, p.indexes[:0]
	if p.repetitions, err = decodeLevels(p.repetitions, repetitions, p.leaf.MaxRepetitionLevel(), entries); err != nil {
		return err
	}
	if p.definitions, err = decodeLevels(p.definitions, definitions, p.leaf.MaxDefinitionLevel(), entries); err != nil {
		return err
	}
	count := entries
	if p.definitions != nil {
		count = bytes.Count(p.definitions, []byte{byte(p.leaf.MaxDefinitionLevel())})
	}
	switch {
	case count == 0:
	//lint:ignore SA1019 Spark and Hive still write it
	case encoding == format.PlainDictionary || encoding == format.RLEDictionary:
		if len(data) == 0 {
			return errShortPage
		}
		p.indexes, err = decodeRuns(p.indexes, data[1:], int(data[0]), count, len(p.texts)-1)
	default:
		err = p.values.decode(p.leaf.Type(), encoding, data, count)
	}
	return err
}
