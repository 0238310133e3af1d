package source_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headcount/tools/source"
)

// DuckDB has written the file with PARQUET_VERSION V2. The segment repeats the ID as text.
func TestDeltasOf33BitsGiveTheRightIDs(t *testing.T) {
	all, err := readFiles(t, withEnd, "", "testdata/duckdb-v2-int32.parquet")
	if err != nil || len(all) < 2 {
		t.Fatal(all, err)
	}
	for _, f := range all {
		if f.ID != f.Segment || f.Problem != "" {
			t.Errorf("%+v", f)
		}
	}
}

// testdata/types_files.py has written the files *-types.parquet.
func TestTypesOfOtherWritersAreReadRightOrRefused(t *testing.T) {
	var unsigned []string
	for i := range 40 {
		unsigned = append(unsigned, fmt.Sprint(3_000_000_000+i, " vip"))
	}
	synctest.Test(t, func(t *testing.T) { // the clock stands still
		in := func(seconds int64) string { return fmt.Sprint(" until ", time.Now().Unix()+seconds) }
		const noLifetime = ` must be a length of time from one second up, such as 3600 (seconds) or "30d", or be "never"`
		const noValue = " is not a JSON string or number: select the value that you need when you write the file"
		for _, c := range []struct{ file, columns, want string }{
			{"duckdb-v2-uint32", "", strings.Join(unsigned, ", ")},
			{"duration-ms", "", "u1 a" + in(3600) + ", u2 a" + in(1800)},
			{"float-ids", "", `error: the column "id" has floats`},
			{"fastparquet-list", "", "u1 a, u1 b"},

			{"pyarrow-types", ",,s ,,ms ,,us ,,ns", "u1 s" + in(3600)},
			{"polars-types", ",,ms ,,us ,,ns", "u1 s" + in(3600)},
			{"fastparquet-types", ",,us ,,ns", "u1 s" + in(3600)},
			{"fastparquet-types", ",,s", `error: the column "s" is of the type TIME`},
			{"fastparquet-types", ",,ms", `error: the column "ms" is of the type TIME`},
			{"duckdb-types", ",,span", "u1 s" + in(2*86400+2)},
			{"duckdb-types", ",,calendar", `row 1: its lifetime "2 months"` + noLifetime},
			{"pyarrow-types", ",,negative", `row 1: its lifetime "-3600"` + noLifetime},
			{"pyarrow-types", "ms ,ms ,,,ms", `error: the column "ms" is a length of time`},
			{"pyarrow-types", ",lengths", `error: the column "lengths" is a length of time`},
			{"duckdb-types", "span", `error: the column "span" is a length of time`},
			{"pyarrow-types", ",,clock", `error: the column "clock" is of the type TIME`},
			{"duckdb-types", ",,clock", `error: the column "clock" is of the type TIME`},

			{"pyarrow-types", ",floats", `error: the column "floats" has floats`},
			{"pyarrow-types", "bytes", "u2 s"},
			{"pyarrow-types", "hash", "row 1: its ID is binary data, and not UTF-8: write it as text, such as in hex"},
			{"duckdb-types", "string,titles,blank", "é a, é b"},
			{"duckdb-types", "digits", "12345678901234567891 s"},
			{"duckdb-types", "titles", `row 1: its ID "[\"a\",\"b\"]"` + noValue},
			{"duckdb-types", ",objects", `row 1: its segment "[{\"a\":1}]"` + noValue},
		} {
			for columns := range strings.SplitSeq(c.columns, " ") {
				like, path := withEnd, "testdata/"+c.file+".parquet"
				like.Columns, like.Separators = strings.Split(columns, ","), ","
				wantShort(t, c.file+" "+columns, strings.Replace(inShort(readFiles(t, like, "", path)), path+": ", "", 1), c.want)
			}
		}
	})
}

func TestFloatsAreNamesWithVerbatim(t *testing.T) {
	like := withEnd
	like.Verbatim = true
	wantShort(t, "floats", inShort(readFiles(t, like, "", "testdata/float-ids.parquet")), "-9007199254740992.0 a, -1234567890123456800.0 a, 17.5 a")
}

func TestAnUnreadDurationIsADoubt(t *testing.T) {
	like := withEnd
	like.Notes = new(source.Notes)
	if all, err := readFiles(t, like, "", "testdata/polars-types.parquet"); err == nil || !strings.Contains(err.Error(), "--columns ,,,,ms") {
		t.Errorf("%+v, %v", all, err)
	}
}

// The first file has timestamps of the type INT96, and the second has microseconds.
func TestTimestampsGiveTheOrderWithTheirFractions(t *testing.T) {
	like := withEnd
	like.Columns, like.OrderBy = []string{"", "", "-"}, "expires_at"
	for _, path := range []string{"testdata/pyarrow_v1.parquet", "testdata/pyarrow_v2.parquet"} {
		all, err := readFiles(t, like, "", path)
		if err != nil || len(all) < 4 {
			t.Fatal(all, err)
		}
		if all[0].Order != "1830000000.000000000" || all[2].Order != "1830000000.000001000" || !strings.Contains(all[len(all)-1].Problem, "its order") {
			t.Errorf("%s: %+v", path, all)
		}
	}
}
