// Package corpus seeds a fuzz target with inputs that earlier fuzzing found, so that go test reaches the code
// that they reach. They are kept in one file per target, where Go's own format would take a file per input.
//
// The file is testdata/corpus/<target>.txt. Each line is one input: its values as Go's fuzzer writes them,
// separated by tabs. This packs what the fuzzer has cached for a target:
//
//	cd api/internal/query
//	for input in "$(go env GOCACHE)"/fuzz/headcount/api/internal/query/FuzzQuery/*; do
//		tail -n +2 "$input" | paste -s -
//	done | LC_ALL=C sort -u -o testdata/corpus/FuzzQuery.txt - testdata/corpus/FuzzQuery.txt
//
// An input that has made a target fail does not belong here. It stays in testdata/fuzz/<target>, under a name
// that says what it is.
package corpus

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Add adds the inputs in the target's file to its seeds.
func Add(f *testing.F) {
	f.Helper()
	path := filepath.Join("testdata", "corpus", f.Name()+".txt")
	text, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	for i, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		input, err := parseInput(line)
		if err != nil {
			f.Fatalf("%s:%d: %v", path, i+1, err)
		}
		f.Add(input...)
	}
}

func parseInput(line string) (input []any, err error) {
	for text := range strings.SplitSeq(line, "\t") {
		value, err := parseValue(text)
		if err != nil {
			return nil, fmt.Errorf("%.40q: %w", text, err)
		}
		input = append(input, value)
	}
	return input, nil
}

// parseValue reads a conversion of a literal, such as int64(-5).
func parseValue(text string) (any, error) {
	kind, rest, _ := strings.Cut(text, "(")
	literal, closed := strings.CutSuffix(rest, ")")
	if !closed {
		return nil, strconv.ErrSyntax
	}
	switch kind {
	case "string":
		return strconv.Unquote(literal)
	case "[]byte":
		s, err := strconv.Unquote(literal)
		return []byte(s), err
	case "byte":
		r, _, _, err := strconv.UnquoteChar(strings.TrimPrefix(literal, "'"), '\'')
		return byte(r), err
	case "int":
		return strconv.Atoi(literal)
	case "int64":
		return strconv.ParseInt(literal, 10, 64)
	}
	return nil, fmt.Errorf("type %s is not supported", kind)
}
