package columnar

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"
)

var errPageSize = errors.New("a page does not have the size that it claims")

// decompress returns the size bytes of a page. The codecs of parquet-go would grow to whatever the data inflates to.
func decompress(into *buffer, codec format.CompressionCodec, stored []byte, size int) (_ []byte, err error) {
	if codec == format.Uncompressed {
		return stored, nil
	} else if size == 0 { // a page of nulls, which not every writer compresses
		return nil, nil
	}
	data, n := into.take(size), 0
	switch codec {
	case format.Snappy:
		if n, err = snappy.DecodedLen(stored); err == nil && n == size {
			_, err = snappy.Decode(data, stored)
		}
	case format.Zstd:
		n, err = fromZstd(data, stored)
	case format.Gzip:
		var from io.Reader
		if from, err = gzip.NewReader(bytes.NewReader(stored)); err == nil {
			n, err = fromStream(data, from)
		}
	case format.Brotli:
		n, err = fromStream(data, brotli.NewReader(bytes.NewReader(stored)))
	case format.Lz4: // Spark frames it as Hadoop does, and some others do not
		if n = fromHadoopLZ4(data, stored); n != size {
			n, err = lz4.UncompressBlock(stored, data)
		}
	case format.Lz4Raw:
		n, err = lz4.UncompressBlock(stored, data)
	default:
		err = unreadable(fmt.Sprintf("it is compressed with %s, which is not read: write it with Snappy, gzip, zstd, LZ4 or Brotli", codec))
	}
	if err == nil && n != size {
		err = errPageSize
	}
	return data, err
}

var zstdDecoder = sync.OnceValues(func() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true))
})

func fromZstd(data, stored []byte) (int, error) {
	decoder, err := zstdDecoder()
	if err != nil {
		return 0, err
	}
	decoded, err := decoder.DecodeAll(stored, data[:0])
	return copy(data, decoded), err
}

// fromStream reads to the end of a stream, where its checksum is.
func fromStream(data []byte, from io.Reader) (int, error) {
	n, err := io.ReadFull(from, data)
	if err != nil {
		return n, err
	}
	surplus, err := io.Copy(io.Discard, io.LimitReader(from, 1))
	return n + int(surplus), err
}

// fromHadoopLZ4 decodes frames that each have their decoded size, and blocks behind their lengths. It returns how many
// bytes that gave, or 0 if the data is something else.
func fromHadoopLZ4(data, stored []byte) (n int) {
	for frameEnd := 0; n < len(data) && len(stored) >= 4; {
		size := int(binary.BigEndian.Uint32(stored))
		if stored = stored[4:]; n == frameEnd {
			frameEnd += size
			continue
		}
		if size > len(stored) {
			return 0
		}
		decoded, err := lz4.UncompressBlock(stored[:size], data[n:])
		if err != nil {
			return 0
		}
		n, stored = n+decoded, stored[size:]
	}
	return n
}
