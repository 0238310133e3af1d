package columnar_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"headcount/tools/columnar"
)

// twoDeltas encodes first and first+delta in DELTA_BINARY_PACKED.
func twoDeltas(first int64, delta uint64, width int) string {
	packed := new(big.Int).SetUint64(delta).FillBytes(make([]byte, 4*width))
	slices.Reverse(packed)
	return string(slices.Concat(binary.AppendVarint([]byte("\x80\x01\x04\x02"), first), []byte{0, byte(width), 255, 255, 255}, packed))
}

// wantRead looks for a text in the rows of a file, or in the error.
func wantRead(t *testing.T, file []byte, want string) {
	t.Helper()
	rows, err := readAll(file)
	got := fmt.Sprint(rows)
	if err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWhatAnEncodingOrATypeDoesNotAllowIsReadRightOrRefused(t *testing.T) {
	const zero = "\x00\x00\x00\x00"
	pair := parquet.Leaf(parquet.FixedLenByteArrayType(2))
	for _, c := range []struct {
		node       parquet.Node
		encoding   format.Encoding
		data, want string
	}{
		{parquet.Int(32), format.DeltaBinaryPacked, twoDeltas(-2e9, 4e9, 33), "[[-2000000000]] [[2000000000]]"},
		{parquet.Int(32), format.DeltaBinaryPacked, twoDeltas(1<<31-1, 1, 1), "[[2147483647]] [[-2147483648]]"},
		{parquet.Uint(32), format.DeltaBinaryPacked, twoDeltas(3e9, 1, 1), "[[3000000000]] [[3000000001]]"},
		{parquet.Int(64), format.DeltaBinaryPacked, twoDeltas(0, 1<<63, 64), "[[0]] [[-9223372036854775808]]"},
		{parquet.Int(64), format.DeltaBinaryPacked, twoDeltas(0, 1, 65), "deltas of 65 bits"},
		{parquet.String(), format.DeltaLengthByteArray, twoDeltas(1, 1, 33) + "abc", "deltas of 33 bits"},
		{parquet.String(), format.DeltaByteArray, twoDeltas(0, 1, 33) + twoDeltas(1, 1, 1) + "abc", "deltas of 33 bits"},
		{parquet.String(), format.DeltaByteArray, twoDeltas(0, 1, 1) + twoDeltas(1, 1, 33) + "abc", "deltas of 33 bits"},
		{pair, format.DeltaByteArray, twoDeltas(0, 0, 0) + twoDeltas(2, 0, 0) + "abcd", "[[ab]] [[cd]]"},
		{pair, format.DeltaByteArray, twoDeltas(0, 0, 0) + twoDeltas(1, 2, 2) + "abcd", "length of its type"},
		{parquet.Leaf(parquet.DoubleType), format.DeltaBinaryPacked, twoDeltas(0, 1, 1), "is damaged"},
		{parquet.Int(32), format.RLE, "\x02\x00\x00\x00\x04\x01", "only for booleans"},
		{parquet.Int(32), format.RLEDictionary, "\x21\x04\x00" + zero, "numbers of 33 bits"},
		{parquet.Int(32), format.ByteStreamSplit, twoNumbers + zero, "size that it claims"},
		{parquet.Optional(parquet.Int(32)), format.Plain, "\x02\x00\x00\x00\x04\x02" + twoNumbers, "1 is the highest"},
		{parquet.Int(8), format.Plain, zero + "\x80\x00\x00\x00", "128 is outside"},
		{parquet.Int(16), format.Plain, zero + "\xff\x7f\xff\xff", "-32769 is outside"},
		{parquet.Uint(8), format.Plain, zero + "\xff\xff\xff\xff", "-1 is outside"},
		{parquet.Uint(16), format.Plain, zero + "\x00\x00\x01\x00", "65536 is outside"},
		{parquet.Decimal(0, 9, parquet.ByteArrayType), format.Plain, zero + zero, "a decimal has 0 bytes"},
	} {
		wantRead(t, onePage{c.node, 0, c.encoding, c.data, int32(len(c.data)), 2}.file(t), c.want)
	}
}

// changed returns a file with another footer. change also gets its first column.
func changed(t *testing.T, file []byte, change func(*format.FileMetaData, *format.ColumnMetaData)) []byte {
	opened, err := parquet.OpenFile(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	footer := opened.Metadata()
	change(footer, &footer.RowGroups[0].Columns[0].MetaData)
	return withFooter(file[4:], encoded(t, footer))
}

func TestATypeMustFitWhatIsStored(t *testing.T) {
	file := oneValue(t, parquet.Int(64), int64(7))
	wantRead(t, changed(t, file, func(_ *format.FileMetaData, c *format.ColumnMetaData) { c.Type = format.Double }), "is stored as DOUBLE")
	wantRead(t, changed(t, file, func(f *format.FileMetaData, _ *format.ColumnMetaData) {
		f.Schema[1].LogicalType.Value, f.Schema[1].ConvertedType = nil, thrift.New(deprecated.Date)
	}), "cannot be stored as INT64")
}

func TestAHugePageIsRefusedWithAdvice(t *testing.T) {
	for _, p := range []onePage{
		{parquet.String(), format.Snappy, format.Plain, "", 3_500_000 * 40, 3_500_000},
		{parquet.Int(32), 0, format.Plain, twoNumbers, 8, 17_000_000},
	} {
		wantRead(t, changed(t, p.file(t), func(_ *format.FileMetaData, c *format.ColumnMetaData) {
			c.NumValues, c.TotalUncompressedSize = int64(p.values), int64(p.size)
		}), "row_group_offsets=500000 in fastparquet, or ROW_GROUP_SIZE 500000 in DuckDB")
	}
}

func TestTheSizeOfAColumnMayLackTheHeaderOfItsDictionary(t *testing.T) {
	file := oneValue(t, parquet.Encoded(parquet.Int(32), &parquet.RLEDictionary), int32(7))
	for more, want := range []string{"[[[7]]]", "larger than its column"} {
		wantRead(t, changed(t, file, func(_ *format.FileMetaData, c *format.ColumnMetaData) {
			c.TotalCompressedSize -= c.DataPageOffset - c.DictionaryPageOffset - 4 + int64(more)
		}), want)
	}
}

// arrowSchema has the columns that are named in the test below. pyarrow's Schema.serialize has written it.
const arrowSchema = "/////ygBAAAQAAAAAAAKAAwABgAFAAgACgAAAAABBAAMAAAACAAIAAAABAAIAAAABAAAAAQAAAC8AAAAdAAAADgAAAAEAAAAZP///wAAAQkQAAAAHAAAAAQAAAAAAAAACQAAAHRpbWUzMltzXQAAAM7///8AAAAAlP///wAAAQoQAAAAJAAAAAQAAAAAAAAADQAAAHRpbWVzdGFtcFt1c10ABgAIAAYABgAAAAAAAgDM////AAABEhAAAAAkAAAABAAAAAAAAAAMAAAAZHVyYXRpb25bbXNdAAAAAAQABAAEAAAAEAAUAAgABgAHAAwAAAAQABAAAAAAAAECEAAAACAAAAAEAAAAAAAAAAUAAABpbnQ2NAAAAAgADAAIAAcACAAAAAAAAAFAAAAAAAAAAA=="

func TestIntegersMeanWhatArrowsSchemaSays(t *testing.T) {
	file := func(name, schema string) []byte {
		return write(t, parquet.Group{name: parquet.Int(64)}, []map[string]any{{name: int64(1500)}}, parquet.KeyValueMetadata("ARROW:schema", schema))
	}
	for name, want := range map[string]string{"int64": "[1500]", "duration[ms]": "[2]", "timestamp[us]": "[1]", "time32[s]": "type TIME"} {
		wantRead(t, file(name, arrowSchema), want)
	}
	wantRead(t, file("int64", arrowSchema[:80]), "ARROW:schema metadata")
	sound, _ := base64.StdEncoding.DecodeString(arrowSchema)
	whole := file("int64", arrowSchema)
	for i := range sound {
		schema := slices.Clone(sound)
		schema[i] ^= 0x7f
		_ = readBounded(t, "schema", bytes.Replace(whole, []byte(arrowSchema), base64.StdEncoding.AppendEncode(nil, schema), 1)) // some does no harm
	}
}

func TestRowsAreBoundedByTheSizeOfTheFile(t *testing.T) {
	small := onePage{parquet.Int(32), 0, format.Plain, twoNumbers, 8, 2}.file(t)
	large := onePage{parquet.Int(32), 0, format.Plain, twoNumbers + strings.Repeat(" ", 20_000), 8, 2}.file(t)
	for _, c := range []struct {
		file    []byte
		rows    int64
		refused bool
	}{{small, 100e6, false}, {small, 100e6 + 1, true}, {large, 200e6, false}, {large, 220e6, true}} {
		file := changed(t, c.file, func(footer *format.FileMetaData, _ *format.ColumnMetaData) {
			footer.NumRows, footer.RowGroups[0].NumRows = c.rows, c.rows
		})
		_, err := columnar.Open(bytes.NewReader(file), int64(len(file)))
		if (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "10000 rows for each byte") {
			t.Errorf("%d rows in %d bytes: %v", c.rows, len(file), err)
		}
	}
}

func TestInflationIsBoundedByTheSizeOfTheFile(t *testing.T) {
	long := map[string]any{"a": strings.Repeat("x", 1<<19)}
	dictionary := write(t, parquet.Group{"a": parquet.Encoded(parquet.String(), &parquet.RLEDictionary)},
		slices.Repeat([]map[string]any{long}, 16), parquet.Compression(&parquet.Zstd), parquet.DataPageStatistics(false), parquet.SkipPageBounds("a"))

	padded := append([]byte(twoNumbers), make([]byte, 4<<20-len(twoNumbers))...)
	packed, err := parquet.Zstd.Encode(nil, padded)
	if err != nil {
		t.Fatal(err)
	}
	pages := onePage{parquet.Int(32), format.Zstd, format.Plain, string(packed), int32(len(padded)), 2}.file(t)

	// Each row group has 8 MiB of cells in the first file, and a page of 4 MiB in the second.
	for _, c := range []struct {
		file   []byte
		groups int
		want   string
	}{
		{dictionary, 2, "<nil>"},
		{dictionary, 33, "inflates to more than 10000 times"},
		{pages, 2, "<nil>"},
		{pages, 70, "inflates to more than 10000 times"},
	} {
		_, err := readAll(changed(t, c.file, func(footer *format.FileMetaData, column *format.ColumnMetaData) {
			column.Statistics = format.Statistics{}
			footer.NumRows, footer.RowGroups = int64(c.groups)*footer.NumRows, slices.Repeat(footer.RowGroups, c.groups)
		}))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%d row groups: %v, want %s", c.groups, err, c.want)
		}
	}
}

func TestNamesAreNotMadeForEachCall(t *testing.T) {
	file := onePage{parquet.Int(32), 0, format.Plain, twoNumbers, 8, 2}.file(t)
	table, err := columnar.Open(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	if first, second := table.Names(), table.Names(); &first[0] != &second[0] {
		t.Error("a caller that asks once for each column does quadratic work")
	}
}
