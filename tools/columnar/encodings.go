package columnar

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// In the encodings with runs and deltas a few bytes can stand for billions of values, and parquet-go makes room for all
// that they claim. The functions here hold them to the number in the page's header.

var errLongPage = errors.New("a page has more values than it claims")

// decodeLevels returns nil for a column that has no levels of this kind.
func decodeLevels(into, data []byte, highest, count int) ([]byte, error) {
	if highest == 0 {
		return nil, nil
	}
	return decodeRuns(into, data, bits.Len(uint(highest)), count, highest)
}

// decodeRuns decodes count numbers of width bits, none above highest. They come in runs of one number, and in packed
// groups of eight.
func decodeRuns[T byte | uint32](into []T, data []byte, width, count, highest int) ([]T, error) {
	if width > 32 {
		return nil, fmt.Errorf("a page has numbers of %d bits", width)
	}
	numbers := slices.Grow(into[:0], count)
	for len(numbers) < count {
		header, n := binary.Uvarint(data)
		if n <= 0 {
			return nil, errShortPage
		}
		data = data[n:]
		length, packed := int(min(header>>1, uint64(count))), header&1 != 0
		size, step := (width+7)/8, 0
		mask := uint64(1)<<(8*size) - 1 // surplus bits of a run make its number too high
		if packed {
			size, step, length, mask = length*width, width, length*8, 1<<width-1
		}
		if length = min(length, count-len(numbers)); 8*len(data) < (length-1)*step+width {
			return nil, errShortPage
		}
		for i := range length {
			number := wordAt(data[i*step/8:]) >> (i * step % 8) & mask
			if int64(number) > int64(highest) {
				return nil, fmt.Errorf("a page has the index %d, and %d is the highest", number, highest)
			}
			numbers = append(numbers, T(number))
		}
		data = data[min(size, len(data)):] // some writers do not fill the last group
	}
	return numbers, nil
}

// wordAt returns the first 64 bits of data, with zeros behind its end.
func wordAt(data []byte) uint64 {
	if len(data) >= 8 {
		return binary.LittleEndian.Uint64(data)
	}
	var word [8]byte
	copy(word[:], data)
	return binary.LittleEndian.Uint64(word[:])
}

// checkEncoded refuses data that would be decoded to wrong values, to more than count, or to too many bytes.
func checkEncoded(t parquet.Type, encoding format.Encoding, data []byte, count int) (err error) {
	switch encoding {
	case format.Plain:
	case format.ByteStreamSplit:
		if 8*len(data) != count*bitsOf(t) { // the length says where each stream begins
			err = errPageSize
		}
	case format.RLE:
		if t.Kind() != parquet.Boolean {
			return fmt.Errorf("a page of %s uses an encoding that is only for booleans", t.Kind())
		}
		err = checkBooleanRuns(data, count)
	case format.DeltaBinaryPacked:
		_, err = skipDeltas(data, count, 64)
	case format.DeltaLengthByteArray:
		_, err = skipDeltas(data, count, 32)
	case format.DeltaByteArray:
		err = checkPrefixes(data, count)
	default:
		err = unreadable(fmt.Sprintf("it is in the encoding %s, which is not supported: write the file with another encoding", encoding))
	}
	return err
}

func checkBooleanRuns(data []byte, count int) error {
	runs, _, err := cutSized(data)
	for left := uint64(count) + 8; err == nil && len(runs) > 0; {
		header, n := binary.Uvarint(runs)
		length, size := header>>1, uint64(1)
		if header&1 != 0 { // packed, so bounded by their bytes
			length, size = 0, length
		}
		if n <= 0 || length > left {
			return errLongPage
		}
		left, runs = left-length, runs[n+int(min(size, uint64(len(runs)-n))):]
	}
	return err
}

// checkPrefixes checks strings of which each repeats the beginning of the one before. The lengths of these prefixes
// come first, then those of the rest.
func checkPrefixes(data []byte, count int) error {
	rest, err := skipDeltas(data, count, 32)
	if err == nil {
		_, err = skipDeltas(rest, count, 32)
	}
	if err != nil {
		return err
	}
	prefixes, err := parquet.DeltaBinaryPacked.DecodeInt32(nil, data)
	size := int64(0)
	for _, prefix := range prefixes {
		size += int64(max(prefix, 0))
	}
	if size > pageBytesMax {
		return errPageTooLarge
	}
	return err
}

// skipDeltas returns what follows count integers in the encoding DELTA_BINARY_PACKED. parquet-go makes other numbers
// of deltas that are wider than what it decodes them to.
func skipDeltas(data []byte, count, widthMax int) ([]byte, error) {
	var header [4]uint64 // values in a block, miniblocks in a block, values, the first value
	for i := range header {
		var n int
		if header[i], n = binary.Uvarint(data); n <= 0 {
			return nil, errShortPage
		}
		data = data[n:]
	}
	if header[2] > uint64(count) || header[0] > pageValuesMax || header[1] == 0 || header[1] > header[0] || header[0]%header[1] != 0 {
		return nil, errLongPage
	}
	miniblocks, each := int(header[1]), int(header[0]/header[1])
	for left := int(header[2]) - 1; left > 0; {
		_, n := binary.Uvarint(data) // the least delta
		if n <= 0 || len(data) < n+miniblocks {
			return nil, errShortPage
		}
		widths := data[n : n+miniblocks]
		for data = data[n+miniblocks:]; left > 0 && len(widths) > 0; left, widths = left-each, widths[1:] {
			if int(widths[0]) > widthMax {
				return nil, fmt.Errorf("a page has deltas of %d bits", widths[0])
			}
			data = data[min(each*int(widths[0])/8, len(data)):]
		}
	}
	return data, nil
}
