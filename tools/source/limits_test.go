package source_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestHeaderIsReadUpToTheLimitOfARecord(t *testing.T) {
	for name, c := range map[string]struct {
		above, column, end string
		columns            int
		stream             bool
		stops              string
	}{
		"beyond the usual head": {column: "question_%05d", end: "\n", columns: 6000},
		"of a stream":           {column: "question_%05d", end: "\n", columns: 6000, stream: true},
		"with lines in names":   {column: "\"question\n%05d\"", end: "\r\n", columns: 6000},
		"of an old Mac":         {column: "question_%05d", end: "\r", columns: 6000},
		"nearly at the limit":   {above: "Survey\n", column: "%01000d", end: "\n", columns: 1040},
		"beyond the limit":      {column: "%01000d", end: "\n", columns: 1050, stops: "more than 1048576 bytes"},
		"below a long title":    {above: strings.Repeat("x", 200_000) + "\n", column: "%01000d", end: "\n", columns: 1040, stops: "no column"},
	} {
		var text strings.Builder
		text.WriteString(c.above + "id,")
		for i := range c.columns {
			fmt.Fprintf(&text, c.column+",", i)
		}
		text.WriteString("segment" + c.end + "u1," + strings.Repeat("x,", c.columns) + "a" + c.end)
		f := headless(text.String())
		f.Stream = c.stream
		got, err := read(t, f)
		if c.stops == "" && (err != nil || !slices.Equal(got, []string{"u1@a"})) {
			t.Errorf("%s: %q, %.200v; want u1@a", name, got, err)
		}
		if c.stops != "" && (len(got) > 0 || !strings.Contains(fmt.Sprint(err), c.stops)) {
			t.Errorf("%s: %q, %.200v; want only %q", name, got, err, c.stops)
		}
	}
}

// With quadratic work, this row takes longer than the tests may.
func TestQuotedRowWithAMillionEmptyCells(t *testing.T) {
	got, err := read(t, headless("id,segment\nu1,\"a\""+strings.Repeat(",", 1_000_000)+"\n"))
	if err != nil || !slices.Equal(got, []string{"u1@a"}) {
		t.Errorf("%q, %v; want u1@a", got, err)
	}
}

func TestGzipInflatesOnlyUpToItsLimit(t *testing.T) {
	header := gzipped("id,segment,other\n")
	tight := gzipped("u1,a," + strings.Repeat("a", 1<<20-6) + "\n")                                                  // about 990 times
	loose := gzipped(strings.Repeat("u1,a,"+strings.Repeat("a", 1<<17-6)+"\n", 8)) + strings.Repeat(gzipped(""), 10) // about 800 times
	for name, c := range map[string]struct {
		mebibyte      string
		times         int
		stream, stops bool
		records       int
	}{
		"within the allowance": {mebibyte: tight, times: 3, records: 3},
		"within the ratio":     {mebibyte: loose, times: 66, records: 66 * 8},
		"beyond both":          {mebibyte: tight, times: 1000, stops: true},
		"in a stream":          {mebibyte: tight, times: 1000, stream: true, stops: true, records: 63},
	} {
		f := headless(header + strings.Repeat(c.mebibyte, c.times))
		f.Stream = c.stream
		got, err := read(t, f)
		if len(got) != c.records || (err != nil) != c.stops || c.stops && !strings.Contains(err.Error(), "more than 900 times") {
			t.Errorf("%s: %d records, %v; want %d", name, len(got), err, c.records)
		}
	}
}
