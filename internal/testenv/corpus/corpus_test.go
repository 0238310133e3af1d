package corpus

import (
	"fmt"
	"reflect"
	"testing"
)

// The formats are those of Go's fuzzer.
func TestEveryByteIsReadAsTheFuzzerWritesIt(t *testing.T) {
	for n := range 256 {
		data := []byte{'(', byte(n), ')'}
		want := []any{data, string(data), byte(n), -n, int64(n) << 40}
		line := fmt.Sprintf("[]byte(%q)\tstring(%q)\tbyte(%q)\tint(%d)\tint64(%d)", want...)
		if got, err := parseInput(line); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %#v, %v", line, got, err)
		}
	}
}

func TestMalformedLinesAreRefused(t *testing.T) {
	for _, line := range []string{"", "go test fuzz v1", `string("a"`, `string(a)`, `[]byte("a)`, `byte('')`, "int(1)\t", "int(1) int(2)", "bool(true)"} {
		if got, err := parseInput(line); err == nil {
			t.Errorf("%q is read as %#v", line, got)
		}
	}
}
