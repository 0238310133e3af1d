package table

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// A leaf is stored as memory has it, without its free space, and with every number in little endian:
//
//	words         4 bytes, how many
//	users         2 bytes, how many
//	head          2 bytes, Hi of all keys
//	base          4 bytes
//	width         1 byte; its highest bit is format.permanent
//	segmentShift  1 byte
//	userShift     1 byte
//	the words     width bytes each, ascending
//	the keys      8 bytes each, Lo; that of user 0 is the last
const storedHeaderBytes = 15

// The reasons for which [Table.Load] refuses a leaf.
var (
	errLeafHeader = errors.New("a leaf's header is out of bounds")
	errLeafWords  = errors.New("a leaf's words are out of order or out of bounds")
	errLeafKeys   = errors.New("a leaf has a key twice")
	ErrCrowded    = errors.New("a member comes twice, or the members are not spread as hashes are")
)

// A word has room for any leaf's users, for segments below segmentsMax, and for buckets that are less than twice
// bucketsAway apart.
const (
	segmentsMax = 1 << 23
	bucketsAway = 1 << 27
)

// Admits reports whether leaves can hold a membership from a file together with all others that are admitted
// around the same bucket. [Table.ExpectAbove] must not be told a lower bucket.
func Admits(around uint32, segment uint32, bucket uint64) bool {
	return segment < segmentsMax && (bucket == Never || isNear(around, bucket))
}

func isNear(around uint32, bucket uint64) bool {
	return bucket < Never && bucket+bucketsAway > uint64(around) && bucket < uint64(around)+bucketsAway
}

// Store appends the leaf in the form that [Table.Load] reads. An empty leaf takes no bytes.
func (l Leaf) Store(dst []byte) []byte {
	if l == nil {
		return dst
	}
	h, le := l.header(), binary.LittleEndian
	dst = le.AppendUint32(le.AppendUint16(le.AppendUint16(le.AppendUint32(dst, h.words), h.users), h.head), h.base)
	dst = append(append(dst, h.width|h.permanent<<7, h.segmentShift, h.userShift), l[headerBytes:h.offset(int(h.words))]...)
	if keys := l[len(l)-int(h.users)*keyBytes:]; binary.NativeEndian.Uint16([]byte{1, 0}) == 1 {
		return append(dst, keys...)
	}
	for _, key := range l.keys() {
		dst = le.AppendUint64(dst, key)
	}
	return dst
}

// Load adds the memberships of stored leaves, whose keys no open view has still to read. It copies a leaf that the
// directory has an empty place for, and adds the memberships of any other one by one. So it is fastest if the table
// was given as many leaves by [Table.Reserve] as the stored one had. around is as for [Admits].
func (t *Table) Load(data []byte, around uint32) error {
	var members []Membership
	for len(data) > 0 {
		l, rest, err := t.unpack(data)
		if err != nil {
			return err
		}
		keys, err := t.check(l, around)
		if err != nil {
			return err
		}
		data = rest
		if _, end := t.directory.span(keys.First); keys.Last <= end-1 && *t.directory.slot(keys.First) == 0 {
			ref := t.leaves.Alloc(len(l))
			l.copyTo(t.leaf(ref))
			*t.directory.slot(keys.First), t.members = ref, t.members+int64(l.Len())
			t.grow()
		} else if members = l.AppendTo(members[:0]); !t.AddAll(members) {
			return ErrCrowded
		}
	}
	return nil
}

// unpack returns the first stored leaf as one of memory, which is valid until the next call, and what follows it. Only
// its header is checked.
func (t *Table) unpack(data []byte) (l Leaf, rest []byte, err error) {
	if len(data) < storedHeaderBytes {
		return nil, nil, errLeafHeader
	}
	le := binary.LittleEndian
	h := header{le.Uint32(data), le.Uint16(data[4:]), le.Uint16(data[6:]), format{le.Uint32(data[8:]), data[12] & 0x7f, data[13], data[14], data[12] >> 7}}
	data = data[storedHeaderBytes:]
	wordBytes := int64(h.words) * int64(h.width)
	if h.words == 0 || h.users == 0 || h.users > LeafUsersMax || h.head >= 1<<headBits || h.width == 0 || h.width > 8 ||
		h.segmentShift > h.userShift || h.userShift-h.segmentShift > 32 || h.userShift > min(8*h.width, wordBitsMax) ||
		wordBytes+int64(h.users)*keyBytes > int64(len(data)) {
		return nil, nil, errLeafHeader
	}
	t.unpacked = h.leafIn(t.unpacked)
	l = t.unpacked
	data = data[copy(l[headerBytes:], data[:wordBytes]):]
	keys := l.keys()
	for i := range keys {
		keys[i] = le.Uint64(data[i*keyBytes:])
	}
	return l, data[len(keys)*keyBytes:], nil
}

// check makes sure of all that a leaf's readers rely on instead of bounds checks, and returns the range of its keys.
func (t *Table) check(l Leaf, around uint32) (Range, error) {
	h := *l.header()
	var wrong, segments, latest uint64
	earliest, permanent := uint64(math.MaxUint64), uint64(h.permanent) // adding it turns the value for Never into 0
	lastPlace, lastUser, mask, bucketMask := -int64(1), 0, h.mask(), h.bucketMask()
	for at, end := headerBytes, h.offset(int(h.words)); at < end; at += int(h.width) {
		word := l.load(at) & mask
		place, user := int64(word>>(h.segmentShift&63)), h.userOf(word)
		// Without branches: the places ascend, no user is left out, and the highest bit is clear.
		wrong |= uint64(place-lastPlace-1) | uint64(lastUser+1-user) | word
		segments, earliest, latest = segments|uint64(place), min(earliest, word&bucketMask), max(latest, (word+permanent)&bucketMask)
		lastPlace, lastUser = place, user
	}
	segment := uint32(segments & h.segmentMask()) // it has the bits of all
	if wrong>>63 != 0 || h.userOf(l.word(&h, 0)) != 0 || lastUser != int(h.users)-1 || segment >= segmentsMax ||
		earliest < h.finite() && !(isNear(around, uint64(h.base)+earliest) && isNear(around, uint64(h.base)+latest-permanent)) {
		return Range{}, errLeafWords
	}
	t.expected.segment = max(t.expected.segment, segment)

	var seen [16]uint64 // a bit for the last ten bits of each key, which spares most comparisons
	keys, low, high := l.keys(), uint64(math.MaxUint64), uint64(0)
	for i, key := range keys {
		if seen[key/64%16]>>(key%64)&1 == 1 && slices.Contains(keys[:i], key) {
			return Range{}, errLeafKeys
		}
		seen[key/64%16] |= 1 << (key % 64)
		low, high = min(low, key), max(high, key)
	}
	return Range{Key{low, h.head}.First(), Key{high, h.head}.First()}, nil
}
