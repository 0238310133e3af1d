package columnar_test

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/parquet-go/parquet-go"

	"headcount/tools/columnar"
)

const usualRows = 50_000

// usualFile returns a function that reads a file as Spark writes it.
func usualFile(t testing.TB) (read func()) {
	type row struct {
		ID      string `parquet:",optional"`
		Segment string `parquet:",optional,dict"`
		Expiry  int64  `parquet:",optional,timestamp(microsecond)"`
	}
	var rows []row
	for i := range uint64(usualRows) {
		spread := i * 0x9e3779b97f4a7c15
		rows = append(rows, row{fmt.Sprintf("%x", spread), fmt.Sprint("segment-", i%100), int64(1830000000+spread>>44) * 1e6})
	}
	var written bytes.Buffer
	if err := parquet.Write(&written, rows, parquet.Compression(&parquet.Snappy), parquet.DataPageVersion(1)); err != nil {
		t.Fatal(err)
	}
	return func() {
		file, err := columnar.Open(bytes.NewReader(written.Bytes()), int64(written.Len()))
		if err != nil {
			t.Fatal(err)
		}
		rows, err := file.Rows([]int{0, 1, 2}, 0)
		for err == nil {
			err = rows.Next()
		}
		if err != io.EOF {
			t.Fatal(err)
		}
	}
}

func TestARowAllocatesOnlyItsID(t *testing.T) {
	if each := testing.AllocsPerRun(1, usualFile(t)) / usualRows; each > 1.1 {
		t.Errorf("%.2f allocations for a row", each)
	}
}

func BenchmarkRows(b *testing.B) {
	read := usualFile(b)
	for b.Loop() {
		read()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*usualRows), "ns/row")
}
