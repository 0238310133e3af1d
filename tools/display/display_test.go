package display

import (
	"strings"
	"testing"
)

func TestATableHasAlignedColumns(t *testing.T) {
	var out strings.Builder
	Table(&out, "NAME\tSIZE", func(row func(...any)) {
		row("a", Counted(1, "user"))
		row("sports", Counted(uint64(0), "user"))
	})
	if want := "\nNAME    SIZE\na       1 user\nsports  0 users\n"; out.String() != want {
		t.Errorf("%q, want %q", &out, want)
	}
}

func TestOnlyATerminalGetsABar(t *testing.T) {
	var out strings.Builder
	for _, bar := range []Bar{NewBar(&out, "posting", 10), NewByteBar(&out, "reading", 10, func() (string, int64) { return "", 5 })} {
		bar.Add(5)
		bar.Clear()
	}
	if out.Len() > 0 {
		t.Errorf("it wrote %q", &out)
	}
}
