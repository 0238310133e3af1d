package wire_test

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"headcount/internal/wire"
)

// Nodes of different releases exchange these bytes.
func TestEncodingIsStable(t *testing.T) {
	got := wire.Append([]byte("head"), 300, wire.Flag(true), wire.Flag(false))
	got = wire.AppendText(wire.AppendText(got, "é"), []byte{})
	if want := "head\xac\x02\x01\x00\x02é\x00"; string(got) != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestOnlyAWholeMessageIsRead(t *testing.T) {
	long := strings.Repeat("x", 200) // its length takes two bytes
	message := wire.AppendText(wire.AppendText(wire.Append(nil, 0, math.MaxUint64), ""), long)
	for size := range len(message) + 1 {
		r := wire.Reader{Rest: message[:size]}
		least, most, empty, text := r.Number(), r.Number(), r.Text(), r.Text()
		if cut := size < len(message); r.Damaged != cut || len(r.Rest) > 0 {
			t.Errorf("%d of %d bytes: damaged %t, %d bytes left", size, len(message), r.Damaged, len(r.Rest))
		} else if !cut && (least != 0 || most != math.MaxUint64 || empty != "" || text != long) {
			t.Errorf("read %d, %d, %q, %q", least, most, empty, text)
		}
	}
}

func TestNothingIsReadAfterDamage(t *testing.T) {
	for what, message := range map[string][]byte{
		"a number beyond 64 bits":   append(bytes.Repeat([]byte{0xff}, 10), 1, 1, 1),
		"a length beyond the end":   {3, 1, 1},
		"a length beyond every int": wire.Append(nil, math.MaxUint64, 1, 1),
	} {
		r := wire.Reader{Rest: message}
		if length, next := r.Length(), r.Number(); length != 0 || next != 0 || !r.Damaged {
			t.Errorf("%s: read %d and %d, damaged %t", what, length, next, r.Damaged)
		}
	}
}

func TestAppendingToBytesLeavesTheMessage(t *testing.T) {
	r := wire.Reader{Rest: wire.AppendText(wire.AppendText(nil, "ann"), "bob")}
	first := append(r.Bytes(), "ie"...)
	if second := r.Text(); string(first) != "annie" || second != "bob" {
		t.Errorf("read %q and %q", first, second)
	}
}
