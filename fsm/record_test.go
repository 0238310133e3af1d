package fsm

import (
	"encoding/binary"
	"reflect"
	"testing"
)

func TestRecordsAreReadAsWritten(t *testing.T) {
	ann := HashUser([16]byte{1}, []byte("ann"))
	records := []Record{
		{Op: OpPut, Expiry: 1830000000, ID: []byte("ann"), Segment: []byte("sports")},
		{Op: OpPutRounded, Expiry: 1830000000, ID: []byte("ann"), Segment: []byte("sports")},
		{Op: OpDelete, ID: []byte("ann"), Segment: []byte("sports")},
		{Op: OpErase, ID: []byte("ann")},
		{Op: OpSuppress, Expiry: 1, ID: []byte("ann")},
		{Op: OpEmpty, Segment: []byte("sports")},
		{Op: OpReplace, Segment: []byte("sports"), With: []byte("sports-new"), Number: 1 << 40},
		{Op: OpLoadMember, Expiry: 1830000000, ID: ann[:], Segment: []byte("draft"), Number: 1 << 33},
		{Op: OpLoadSuppression, Expiry: 1, ID: ann[:], Number: 7},
		{Op: OpLoadSegment, Segment: []byte("sports"), With: []byte("draft"), Number: 7},
		{Op: OpUnsuppress, ID: []byte("ann")},
		{Op: OpLoadLifted, ID: ann[:], Number: 7},
	}
	var encoded []byte
	for _, r := range records {
		encoded = AppendRecord(encoded, r)
	}
	if _, err := checkRecords(encoded, len(records)); err != nil {
		t.Fatal(err)
	}
	for _, want := range records {
		got, rest, err := NextRecord(encoded)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("read %+v (%v), want %+v", got, err, want)
		}
		encoded = rest
	}
}

// Expiries of five bytes are read in another way than all others, which is to make no difference.
func TestNextExpiryIsUvarint(t *testing.T) {
	var encodings [][]byte
	for bits := range 64 {
		for _, x := range []uint64{1<<bits - 1, 1 << bits, 0x5555_5555_5555_5555 >> bits} {
			encodings = append(encodings, binary.AppendUvarint(nil, x))
		}
	}
	encodings = append(encodings,
		[]byte{0x80, 0x80, 0x80, 0x80, 0x00}, // a zero of five bytes
		[]byte{0xff, 0xff, 0xff, 0xff, 0xff}, // goes on
		nil)
	for _, encoded := range encodings {
		for _, after := range []string{"", "a", "\x03ann\x02RU", "\xff\xff\xff\xff\xff\xff\xff\xff\xff"} {
			data := append(encoded[:len(encoded):len(encoded)], after...)
			want, length := binary.Uvarint(data)
			if got, n := nextExpiry(data); got != want || n != length {
				t.Errorf("%x is read as %d of %d bytes, want %d of %d", data, got, n, want, length)
			}
		}
	}
}
