package spool

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestASpoolIsAMapOfLists(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		memoryMax, keys := 1<<random.IntN(20), 1+random.IntN(60)
		s, model := New(memoryMax), map[string][]string{}
		for i := range random.IntN(1500) {
			key, record := fmt.Sprint(random.IntN(keys)), strings.Repeat(fmt.Sprint(i), random.IntN(60))
			model[key] = append(model[key], record)
			if err := s.Add(key, []byte(record)); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(s.Keys(), slices.Sorted(maps.Keys(model))) {
			t.Fatalf("seed %d: keys %q", seed, s.Keys())
		}
		held := 0
		for key, want := range model {
			var got []string
			err := s.Read(key, func(record []byte) error { got = append(got, string(record)); return nil })
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("seed %d, key %s: %v, %q; want %q", seed, key, err, got, want)
			}
			held += len(s.groups[key].recent)
		}
		if held > memoryMax {
			t.Errorf("seed %d: %d bytes in memory, want at most %d", seed, held, memoryMax)
		}
		if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
			t.Fatalf("seed %d: %v, the temporary file has a name: %v", seed, err, names)
		}
		s.Close()
	}
}
