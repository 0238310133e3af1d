package columnar_test

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding"

	"headcount/tools/columnar"
)

// write returns a file with these columns and rows.
func write(t testing.TB, columns parquet.Group, rows []map[string]any, options ...parquet.WriterOption) []byte {
	t.Helper()
	var file bytes.Buffer
	to := parquet.NewGenericWriter[map[string]any](&file, append(options, parquet.NewSchema("test", columns))...)
	for some := range slices.Chunk(rows, 7) { // a page can end only between two writes
		if _, err := to.Write(some); err != nil {
			t.Fatal(err)
		}
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// read returns the rows after the first skip, each as the texts of its cells.
func read(from io.ReaderAt, size int, skip int64, columns ...int) (all [][][]string, err error) {
	file, err := columnar.Open(from, int64(size))
	if err != nil {
		return nil, err
	}
	for i := 0; columns == nil || i > 0 && i < len(file.Names()); i++ {
		if i == len(file.Names()) {
			return nil, nil
		}
		columns = append(columns, i)
	}
	rows, err := file.Rows(columns, skip)
	for err == nil && len(all) < 100_000 {
		if err = rows.Next(); err == io.EOF {
			return all, nil
		}
		var row [][]string
		for _, cell := range rows.Cells() {
			row = append(row, textsOf(cell))
		}
		all = append(all, row)
	}
	return all, err
}

func textsOf(cell columnar.Cell) (texts []string) {
	for _, seconds := range cell.Times {
		texts = append(texts, fmt.Sprint(seconds))
	}
	return append(texts, cell.Texts...)
}

func readAll(file []byte) ([][][]string, error) { return read(bytes.NewReader(file), len(file), 0) }

var codecs = []compress.Codec{&parquet.Uncompressed, &parquet.Snappy, &parquet.Gzip, &parquet.Zstd, &parquet.Lz4Raw, &parquet.Brotli}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

// randomFile returns a file in some codec, encodings and layout, and what is in it.
func randomFile(t testing.TB, seed uint64, rowsMax int) (file []byte, want [][][]string) {
	random := rand.New(rand.NewPCG(seed, 0))
	text := func() parquet.Node {
		return parquet.Encoded(parquet.String(), oneOf[encoding.Encoding](random, &parquet.Plain, &parquet.RLEDictionary, &parquet.DeltaLengthByteArray, &parquet.DeltaByteArray))
	}
	columns := parquet.Group{
		"a": text(),
		"b": parquet.Optional(parquet.Encoded(parquet.Int(64), oneOf[encoding.Encoding](random, &parquet.Plain, &parquet.RLEDictionary, &parquet.DeltaBinaryPacked, &parquet.ByteStreamSplit))),
		"c": oneOf(random, parquet.Repeated(text()), parquet.List(text())),
		"d": parquet.Encoded(parquet.Leaf(parquet.BooleanType), oneOf[encoding.Encoding](random, &parquet.Plain, &parquet.RLE)),
	}
	var rows []map[string]any
	for range 1 + random.IntN(rowsMax) {
		id, truth := fmt.Sprint("user-", random.IntN(300)), random.IntN(9) == 0
		row := map[string]any{"a": id, "d": truth}
		var number, list []string
		if n := 1 + random.Int64N(1<<random.IntN(62)); random.IntN(4) > 0 {
			row["b"], number = n, []string{fmt.Sprint(n)}
		}
		for range oneOf(random, 0, 1, 1, 3, 40) {
			list = append(list, fmt.Sprint("s", random.IntN(20)))
		}
		row["c"] = list
		rows, want = append(rows, row), append(want, [][]string{{id}, number, list, {fmt.Sprint(truth)}})
	}
	return write(t, columns, rows, parquet.Compression(codecs[seed%uint64(len(codecs))]), parquet.DataPageVersion(oneOf(random, 1, 2)),
		parquet.PageBufferSize(oneOf(random, 200, 1<<16)), parquet.MaxRowsPerRowGroup(oneOf[int64](random, 90, 1000))), want
}

func TestRowsAreReadAsTheyWereWritten(t *testing.T) {
	for seed := range uint64(90) {
		file, want := randomFile(t, seed, 400)
		for _, skip := range []int{0, len(want) * int(seed) / 90, len(want)} {
			got, err := read(bytes.NewReader(file), len(file), int64(skip))
			if err != nil || len(got) != len(want)-skip || len(got) > 0 && !reflect.DeepEqual(got, want[skip:]) {
				t.Fatalf("seed %d, after %d rows: %v\n%.500q\nwant\n%.500q", seed, skip, err, got, want[skip:])
			}
		}
	}
}

// oneValue returns a file with one value in its physical type.
func oneValue(t *testing.T, node parquet.Node, value any) []byte {
	var file bytes.Buffer
	to := parquet.NewWriter(&file, parquet.NewSchema("test", parquet.Group{"a": node}))
	if _, err := to.WriteRows([]parquet.Row{{parquet.ValueOf(value).Level(0, 0, 0)}}); err != nil {
		t.Fatal(err)
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestEveryTypeHasItsText(t *testing.T) {
	const at = int64(1830000000) // 2027-12-28T13:20:00Z, on Julian day 2461768
	const ofDay = (13*3600+20*60)*1_000_000_000 - 1
	for _, c := range []struct {
		node  parquet.Node
		value any
		want  string
		kind  columnar.Kind
	}{
		{parquet.String(), "é", "é", columnar.Text},
		{parquet.Leaf(parquet.ByteArrayType), []byte("u1"), "u1", columnar.Binary},
		{parquet.JSON(), `["a"]`, `["a"]`, columnar.JSON},
		{parquet.Int(8), int32(-128), "-128", columnar.Other},
		{parquet.Uint(8), int32(255), "255", columnar.Other},
		{parquet.Leaf(parquet.FloatType), float32(-1.5), "-1.5", columnar.Float},
		{parquet.UUID(), [16]byte{0: 0xab, 15: 1}, "ab000000-0000-0000-0000-000000000001", columnar.Text},
		{parquet.Int(16), int32(-7), "-7", columnar.Other},
		{parquet.Int(32), int32(-7), "-7", columnar.Other},
		{parquet.Int(64), int64(math.MaxInt64), "9223372036854775807", columnar.Other},
		{parquet.Uint(32), int32(-1), "4294967295", columnar.Other},
		{parquet.Uint(64), int64(-1), "18446744073709551615", columnar.Other},
		{parquet.Decimal(0, 38, parquet.FixedLenByteArrayType(16)), [16]byte{7: 1}, "18446744073709551616", columnar.Other},
		{parquet.Decimal(0, 4, parquet.FixedLenByteArrayType(2)), [2]byte{0xff, 0xfe}, "-2", columnar.Other},
		{parquet.Decimal(3, 18, parquet.Int64Type), at*1000 + 5, "1830000000.005", columnar.Other},
		{parquet.Leaf(parquet.DoubleType), 17.0, "17.0", columnar.Float},
		{parquet.Date(), int32(at / 86400), "2027-12-28", columnar.Other},
		{parquet.Date(), int32(math.MaxInt32), "9999-12-31", columnar.Other},
		{parquet.Timestamp(parquet.Millisecond), at*1e3 - 999, "1830000000", columnar.Instant},
		{parquet.Timestamp(parquet.Microsecond), at * 1e6, "1830000000", columnar.Instant},
		{parquet.Timestamp(parquet.Nanosecond), at*1e9 + 1, "1830000001", columnar.Instant},
		{parquet.Timestamp(parquet.Microsecond), int64(math.MaxInt64), "253402300799", columnar.Instant},
		{parquet.TimestampAdjusted(parquet.Microsecond, false), at * 1e6, "1830000000", columnar.WallClock},
		{parquet.Leaf(parquet.Int96Type), deprecated.Int96{ofDay & math.MaxUint32, ofDay >> 32, 2461768}, "1830000000", columnar.Instant},
	} {
		written := oneValue(t, c.node, c.value)
		file, err := columnar.Open(bytes.NewReader(written), int64(len(written)))
		if err != nil {
			t.Fatal(err)
		}
		rows, err := file.Rows([]int{0}, 0)
		if err == nil {
			err = rows.Next()
		}
		if err != nil {
			t.Fatalf("%s: %v", c.node.Type(), err)
		}
		if cell := rows.Cells()[0]; !slices.Equal(textsOf(cell), []string{c.want}) || cell.Kind != c.kind {
			t.Errorf("%s: %+v, want %q of kind %d", c.node.Type(), cell, c.want, c.kind)
		}
	}
}

func TestWhatHasNoTextIsRefused(t *testing.T) {
	for _, node := range []parquet.Node{
		parquet.Group{"id": parquet.String()},
		parquet.Map(parquet.String(), parquet.String()),
		parquet.List(parquet.List(parquet.String())),
		parquet.List(parquet.Group{"id": parquet.String(), "name": parquet.String()}),
		parquet.Time(parquet.Millisecond),
		parquet.List(parquet.JSON()),
		parquet.BSON(),
	} {
		if _, err := readAll(write(t, parquet.Group{"a": node}, nil)); err == nil || !strings.HasPrefix(err.Error(), `the column "a" is`) {
			t.Errorf("%v: %v", node, err)
		}
	}
}

// counting counts the bytes that are read.
type counting struct {
	io.ReaderAt
	bytes int
}

func (c *counting) ReadAt(p []byte, at int64) (int, error) {
	c.bytes += len(p)
	return c.ReaderAt.ReadAt(p, at)
}

func TestOtherColumnsAndSkippedGroupsAreNotRead(t *testing.T) {
	rows := slices.Repeat([]map[string]any{{"a": int64(1), "b": strings.Repeat("x", 100)}}, 20_000)
	file := write(t, parquet.Group{"a": parquet.Int(64), "b": parquet.String()}, rows, parquet.MaxRowsPerRowGroup(5_000))
	from := &counting{ReaderAt: bytes.NewReader(file)}
	if got, err := read(from, len(file), 15_000, 0); err != nil || len(got) != 5_000 || from.bytes > 2*8*5_000 {
		t.Errorf("%v: %d rows from %d of %d bytes", err, len(got), from.bytes, len(file))
	}
}
