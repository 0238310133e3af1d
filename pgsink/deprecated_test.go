package pgsink

import (
	"slices"
	"testing"

	"headcount/fsm"
)

// The operations are those of records, and have the numbers that they were released with.
func TestDeprecatedOps(t *testing.T) {
	var got []Op
	for _, r := range []fsm.Record{{Op: OpPut}, {Op: OpDelete}, {Op: OpErase}} {
		got = append(got, r.Op)
	}
	if want := []Op{1, 2, 3}; !slices.Equal(got, want) {
		t.Errorf("got %d, want %d", got, want)
	}
}
