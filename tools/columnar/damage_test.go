package columnar_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// allocatedMax is far more than a small file needs, and far less than a damaged number can ask for.
const allocatedMax = 64 << 20

// readBounded reads a small file, and fails the test if that takes much memory.
func readBounded(t *testing.T, what string, file []byte) error {
	t.Helper()
	samples := [2]metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(samples[:1])
	_, err := readAll(file)
	metrics.Read(samples[1:])
	if allocated := samples[1].Value.Uint64() - samples[0].Value.Uint64(); allocated > allocatedMax {
		t.Fatalf("%s: %d bytes were allocated for a file of %d: %v", what, allocated, len(file), err)
	}
	if errors.Is(err, io.EOF) {
		t.Fatalf("%s: damage passes for the end: %v", what, err)
	}
	return err
}

func TestRandomDamageTakesLittleMemoryAndNeverPanics(t *testing.T) {
	for seed := range uint64(24) {
		sound, _ := randomFile(t, seed, 30)
		random := rand.New(rand.NewPCG(seed, 1))
		for range 150 {
			file, at := slices.Clone(sound), random.IntN(len(sound))
			copy(file[at:], oneOf(random, []byte{byte(random.Uint32())}, []byte{file[at] | 0x80}, []byte("\xfe\xff\xff\xff\x07"), make([]byte, 20)))
			_ = readBounded(t, "damage", file) // some does no harm
		}
		if err := readBounded(t, "cut", sound[:random.IntN(len(sound))]); err == nil || !strings.Contains(err.Error(), "is the file complete?") {
			t.Errorf("seed %d: %v for a file that is cut off", seed, err)
		}
	}
}

func withFooter(pages, footer []byte) []byte {
	return slices.Concat([]byte("PAR1"), pages, footer, binary.LittleEndian.AppendUint32(nil, uint32(len(footer))), []byte("PAR1"))
}

func encoded(t *testing.T, value any) []byte {
	b, err := thrift.Marshal(new(thrift.CompactProtocol), value)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// onePage is a file of one column that has one page. Unlike a writer's, the page has no checksum.
type onePage struct {
	node     parquet.Node
	codec    format.CompressionCodec
	encoding format.Encoding
	data     string
	size     int32 // decompressed, by the header
	values   int32 // by the header; the footer claims two
}

func (p onePage) file(t *testing.T) []byte {
	empty := write(t, parquet.Group{"a": p.node}, nil)
	file, err := parquet.OpenFile(bytes.NewReader(empty), int64(len(empty)))
	if err != nil {
		t.Fatal(err)
	}
	header := format.PageHeader{Type: format.DataPage, CompressedPageSize: int32(len(p.data)), UncompressedPageSize: p.size}
	header.DataPageHeader.Valid = true
	header.DataPageHeader.V = format.DataPageHeader{NumValues: p.values, Encoding: p.encoding, DefinitionLevelEncoding: format.RLE, RepetitionLevelEncoding: format.RLE}
	page := append(encoded(t, &header), p.data...)
	footer := file.Metadata()
	footer.NumRows, footer.RowGroups = 2, []format.RowGroup{{NumRows: 2, Columns: []format.ColumnChunk{{MetaData: format.ColumnMetaData{
		Type: *p.node.Type().PhysicalType(), Codec: p.codec, NumValues: 2, DataPageOffset: 4, TotalCompressedSize: int64(len(page)),
	}}}}}
	return withFooter(page, encoded(t, footer))
}

const twoNumbers = "\x01\x00\x00\x00\x02\x00\x00\x00"

func TestFalseSizesAreNotBelieved(t *testing.T) {
	number := parquet.Int(32)
	zeros := make([]byte, 2*allocatedMax)
	bomb := func(codec format.CompressionCodec) onePage {
		packed, err := parquet.LookupCompressionCodec(codec).Encode(nil, zeros)
		if err != nil {
			t.Fatal(err)
		}
		return onePage{number, codec, format.Plain, string(packed), 8, 2}
	}
	// 2^28 deltas of zero take two bytes for each 65,536.
	deltas := "\x80\x80\x04\x01\x80\x80\x80\x80\x01\x00" + strings.Repeat("\x00\x00", 4096)
	for what, p := range map[string]onePage{
		"page size":        {number, format.Snappy, format.Plain, "\x08\x1c" + twoNumbers, 100 << 20, 2},
		"values":           {parquet.Optional(number), 0, format.Plain, twoNumbers, 8, 1 << 30},
		"too few values":   {number, 0, format.Plain, twoNumbers[:4], 4, 2},
		"too few strings":  {parquet.String(), 0, format.Plain, "\x01\x00\x00\x00a", 5, 2},
		"too few rows":     {number, 0, format.Plain, twoNumbers, 8, 1},
		"no dictionary":    {number, 0, format.RLEDictionary, "\x01\x04\x00", 3, 2},
		"snappy's size":    {number, format.Snappy, format.Plain, "\xff\xff\xff\xff\x07" + twoNumbers, 8, 2},
		"gzip bomb":        bomb(format.Gzip),
		"zstd bomb":        bomb(format.Zstd),
		"run of truth":     {parquet.Leaf(parquet.BooleanType), 0, format.RLE, "\x06\x00\x00\x00\xfe\xff\xff\xff\x0f\x01", 10, 2},
		"deltas":           {number, 0, format.DeltaBinaryPacked, deltas, 0, 2},
		"deltas of suffix": {parquet.String(), 0, format.DeltaByteArray, "\x80\x01\x04\x01\x00" + deltas, 0, 2},
	} {
		if err := readBounded(t, what, p.file(t)); err == nil || !strings.Contains(err.Error(), "is damaged") {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := readBounded(t, "nesting", withFooter(nil, bytes.Repeat([]byte{0xfc}, 10<<20))); err == nil || !strings.Contains(err.Error(), "too deeply") {
		t.Errorf("nesting: %v", err)
	}
}

func TestLZ4IsReadWithAndWithoutHadoopsFrames(t *testing.T) {
	const block = "\x80" + twoNumbers
	for _, data := range []string{block, "\x00\x00\x00\x08\x00\x00\x00\x09" + block} {
		rows, err := readAll(onePage{parquet.Int(32), format.Lz4, format.Plain, data, 8, 2}.file(t))
		if err != nil || len(rows) != 2 || rows[1][0][0] != "2" {
			t.Errorf("%q: %q, %v", data, rows, err)
		}
	}
}

func TestAPageMustMatchItsChecksum(t *testing.T) {
	file := write(t, parquet.Group{"a": parquet.String()}, []map[string]any{{"a": "a"}, {"a": "user-1"}, {"a": "z"}})
	if _, err := readAll(bytes.Replace(file, []byte("user-1"), []byte("user-2"), 1)); err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Error(err)
	}
}

func FuzzRows(f *testing.F) {
	for seed := range uint64(len(codecs)) {
		file, _ := randomFile(f, seed, 10)
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := readAll(file); errors.Is(err, io.EOF) {
			t.Errorf("damage passes for the end: %v", err)
		}
	})
}
