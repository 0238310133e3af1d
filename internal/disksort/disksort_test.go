package disksort

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestRecordsComeBackInOrder(t *testing.T) {
	draw := rand.New(rand.NewPCG(1, 2))
	for count := range 200 {
		dir := t.TempDir()
		s := New(dir)
		s.runBytes = 1 + draw.IntN(2000)
		var want []string
		for range count {
			key, text := draw.Uint64N(5), strings.Repeat(fmt.Sprint(draw.IntN(3)), draw.IntN(30))
			want = append(want, fmt.Sprint(key, text))
			if err := s.Add(key, fmt.Append(nil, 9-key, text)); err != nil { // the values alone have the opposite order
				t.Fatal(err)
			}
		}
		slices.Sort(want)
		var got []string
		value, err := s.Next()
		for ; err == nil; value, err = s.Next() {
			got = append(got, fmt.Sprint('9'-value[0], string(value[1:])))
		}
		if err != io.EOF || !slices.Equal(got, want) {
			t.Fatalf("%q (%v), want %q", got, err, want)
		}
		if names, _ := os.ReadDir(dir); len(names) > 0 {
			t.Fatalf("a crash would leave %v", names)
		}
		s.Close()
	}
}

func TestAFileThatCannotBeWrittenIsAnError(t *testing.T) {
	s := New(filepath.Join(t.TempDir(), "missing"))
	defer s.Close()
	if err := s.Add(1, make([]byte, runBytes)); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func TestTheReserveStaysFree(t *testing.T) {
	s := New(t.TempDir())
	defer s.Close()
	s.reserve = func(diskBytes uint64) uint64 { return diskBytes + 1 }
	if err := s.Add(1, make([]byte, runBytes)); !errors.Is(err, errNoRoom) || s.size > 0 {
		t.Errorf("%d bytes are written (%v)", s.size, err)
	}
}
