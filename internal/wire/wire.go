// Package wire writes and reads messages of numbers and texts: each number a uvarint, each text behind its length. After reading
// a message, check Damaged of its [Reader].
package wire

import "encoding/binary"

// Append appends numbers.
func Append(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// AppendText appends a text.
func AppendText[T string | []byte](b []byte, text T) []byte {
	return append(Append(b, uint64(len(text))), text...)
}

// Flag returns 1 for true, and 0 for false.
func Flag(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// Reader reads a message. Once it finds the message damaged, it sets Damaged and drops the rest.
type Reader struct {
	Rest    []byte
	Damaged bool
}

// Number reads a number.
func (r *Reader) Number() uint64 {
	n, size := binary.Uvarint(r.Rest)
	if size <= 0 {
		*r = Reader{Damaged: true}
		return 0
	}
	r.Rest = r.Rest[size:]
	return n
}

// Length reads the number of elements that follow. Each element must take at least one byte.
func (r *Reader) Length() int {
	if n := r.Number(); n <= uint64(len(r.Rest)) {
		return int(n)
	}
	*r = Reader{Damaged: true}
	return 0
}

// Bytes reads a text, and does not copy it.
func (r *Reader) Bytes() (text []byte) {
	n := r.Length()
	text, r.Rest = r.Rest[:n:n], r.Rest[n:]
	return text
}

// Text reads a text.
func (r *Reader) Text() string { return string(r.Bytes()) }
