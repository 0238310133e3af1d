package arena

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

// owner keeps objects that begin with their index in refs, and are filled with its lowest byte.
type owner struct {
	*Arena
	refs  []Ref
	sizes []int
}

func (o *owner) content(i int) []byte {
	b := bytes.Repeat([]byte{byte(i)}, SizeFor(o.sizes[i]))
	binary.LittleEndian.PutUint32(b, uint32(i))
	return b
}

// set replaces an object by one of another size, or by none.
func (o *owner) set(i, size int) {
	if r := o.refs[i]; r != 0 && o.Free(r) {
		o.refs[binary.LittleEndian.Uint32(o.At(r))] = r
	}
	if o.refs[i], o.sizes[i] = 0, size; size > 0 {
		o.refs[i] = o.Alloc(size)
		copy(o.At(o.refs[i]), o.content(i))
	}
}

func (o *owner) check(t *testing.T) {
	t.Helper()
	used := int64(0)
	for i, r := range o.refs {
		if r == 0 {
			continue
		}
		if !bytes.Equal(o.At(r), o.content(i)) {
			t.Fatalf("object %d of %d bytes has lost its content", i, o.sizes[i])
		}
		used += int64(len(o.At(r)))
	}
	if o.Used() != used || o.Bytes() < used {
		t.Fatalf("%d bytes used of %d, and the objects have %d", o.Used(), o.Bytes(), used)
	}
}

func newOwner(objects int) *owner { return &owner{New(), make([]Ref, objects), make([]int, objects)} }

func TestObjectsKeepTheirContent(t *testing.T) {
	r, o := rand.New(rand.NewPCG(1, 0)), newOwner(3_000)
	for range 20 {
		largest := []int{1, 200, 2_000, 40_000}[r.IntN(4)]
		for range 3_000 {
			o.set(r.IntN(len(o.refs)), r.IntN(largest+1))
		}
		o.check(t)
	}
	for i := range o.refs {
		o.set(i, 0)
	}
	o.check(t)
}

func TestObjectsThatGrowTogetherLeaveNothingBehind(t *testing.T) {
	o := newOwner(20_000)
	for size := lineBytes; size <= 12*lineBytes; size += lineBytes {
		for i := range o.refs {
			o.set(i, size)
		}
	}
	o.check(t)
	if spare := o.Bytes() - o.Used(); spare > 3<<20 { // a huge page, and a chunk for each size
		t.Errorf("%d bytes are held beside %d that are used", spare, o.Used())
	}
}

func TestSizesWasteLittle(t *testing.T) {
	for bytes := 1; bytes < 1<<20; bytes += 1 + bytes/100 {
		if size := SizeFor(bytes); size < bytes || size%lineBytes != 0 || size >= bytes+max(lineBytes, bytes/8+1) || SizeFor(size) != size {
			t.Fatalf("%d bytes take %d", bytes, size)
		}
	}
}
