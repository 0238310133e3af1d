package table

import (
	"encoding/binary"
	"slices"
	"unsafe"
)

// LeafUsersMax bounds the users of a leaf. Keys that are hashes stay a hundred times below it.
const LeafUsersMax = 1<<12 - 1

// Membership is a user's place in a segment, and the bucket in which it ends, which is never 0.
type Membership struct {
	Key     Key
	Segment uint32
	Bucket  uint32
}

// Leaf is the rows of a range of keys: a header, the words in ascending order, free space, and the low bits of the
// keys, from the end backwards. Every key has a word. An empty leaf is nil.
//
// A word is read as eight bytes and masked. That never reads past the end, because at least one key follows.
type Leaf []byte

type header struct {
	words uint32
	users uint16
	head  uint16 // Hi of all keys
	format
}

const (
	headerBytes = int(unsafe.Sizeof(header{}))
	keyBytes    = 8
)

func (l Leaf) header() *header { return (*header)(unsafe.Pointer(&l[0])) }

// Users returns how many users the leaf has.
func (l Leaf) Users() int {
	if l == nil {
		return 0
	}
	return int(l.header().users)
}

// Len returns how many memberships the leaf has.
func (l Leaf) Len() int {
	if l == nil {
		return 0
	}
	return int(l.header().words)
}

// offset returns where a word begins.
func (h *header) offset(i int) int { return headerBytes + i*int(h.width) }

// needed returns the bytes of the leaf that are not free.
func (h *header) needed() int { return h.offset(int(h.words)) + int(h.users)*keyBytes }

// leafIn returns a leaf outside the table with this header and no other content. It uses the memory of another if it can.
func (h *header) leafIn(old Leaf) Leaf {
	size := (h.needed() + keyBytes - 1) &^ (keyBytes - 1)
	if cap(old) < size {
		old = make(Leaf, size)
	}
	l := old[:size]
	*l.header() = *h
	return l
}

// eight returns the bytes at the offset of a word. For speed, the bounds are not checked.
func (l Leaf) eight(offset int) []byte {
	return (*[8]byte)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(l)), offset))[:]
}

func (l Leaf) load(offset int) uint64 { return binary.LittleEndian.Uint64(l.eight(offset)) }

func (l Leaf) word(h *header, i int) uint64 { return l.load(h.offset(i)) & h.mask() }

func (l Leaf) setWord(h *header, i int, word uint64) {
	at := h.offset(i)
	binary.LittleEndian.PutUint64(l.eight(at), l.load(at)&^h.mask()|word)
}

// keys returns the low bits of the keys. The key of user 0 is the last.
func (l Leaf) keys() []uint64 {
	users := int(l.header().users)
	return unsafe.Slice((*uint64)(unsafe.Pointer(&l[len(l)-users*keyBytes])), users)
}

// user returns the number of a key. For a key that the leaf lacks, that is the number it would get.
func (l Leaf) user(k Key) (number int, found bool) {
	keys := l.keys()
	for i, low := range keys {
		if low == k.Lo {
			return len(keys) - 1 - i, true
		}
	}
	return len(keys), false
}

// search returns the index of the first word that is not below a value.
func (l Leaf) search(h *header, value uint64) (i int) {
	for n := int(h.words); n > 1; n -= n / 2 {
		// Without a branch, which could not be predicted. Words have at most 63 bits.
		i += n / 2 & int(int64(l.word(h, i+n/2-1)-value)>>63)
	}
	return i + int((l.word(h, i)-value)>>63)
}

// appendRange appends the memberships of the words in [from, to).
func (l Leaf) appendRange(dst []Membership, from, to int) []Membership {
	h, keys := *l.header(), l.keys()
	mask, segments, buckets, finite := h.mask(), h.segmentMask(), h.bucketMask(), h.finite() // the compiler would compute them for each word
	dst = slices.Grow(dst, to-from)
	added := dst[len(dst) : len(dst)+to-from]
	for i, at := 0, h.offset(from); i < len(added); i, at = i+1, at+int(h.width) {
		word := l.load(at) & mask
		added[i] = Membership{Key{keys[len(keys)-1-h.userOf(word)], h.head}, uint32(word >> (h.segmentShift & 63) & segments), bucketAt(h.base, word&buckets, finite)}
	}
	return dst[:len(dst)+len(added)]
}

// AppendTo appends the memberships, user by user, and for each user in the order of the segments.
func (l Leaf) AppendTo(dst []Membership) []Membership {
	if l == nil {
		return dst
	}
	return l.appendRange(dst, 0, l.Len())
}

// encode writes a header, and the memberships that it was made for.
func (l Leaf) encode(h header, members []Membership) {
	*l.header() = h
	keys, user := l.keys(), -1
	for i, x := range members {
		if i == 0 || x.Key.Lo != members[i-1].Key.Lo {
			user++
			keys[len(keys)-1-user] = x.Key.Lo
		}
		l.setWord(&h, i, h.pack(user, x.Segment, x.Bucket))
	}
}

// markPermanent reserves the highest value of the bucket's field for [Never], unless a word has it. That spares
// encoding the leaf anew, which may widen its words to leave room for more users.
func (l Leaf) markPermanent() bool {
	h := l.header()
	for i := range l.Len() {
		if l.word(h, i)&h.bucketMask() == h.bucketMask() {
			return false
		}
	}
	h.permanent = 1
	return true
}

// copyTo copies the leaf into one of another size.
func (l Leaf) copyTo(to Leaf) {
	h := l.header()
	copy(to, l[:h.offset(int(h.words))])
	copy(to.keys(), l.keys())
}

// insert puts a word at an index, and adds its key if its user is the next. The leaf has room for both.
func (l Leaf) insert(i int, word uint64, k Key) {
	h := l.header()
	copy(l[h.offset(i+1):], l[h.offset(i):h.offset(int(h.words))])
	h.words++
	l.setWord(h, i, word)
	if h.userOf(word) == int(h.users) {
		h.users++
		l.keys()[0] = k.Lo
	}
}

// remove takes out a word, which is not the only one, and its key if that has no other word.
func (l Leaf) remove(i int) {
	h := l.header()
	user := h.userOf(l.word(h, i))
	copy(l[h.offset(i):], l[h.offset(i+1):h.offset(int(h.words))])
	h.words--
	if i > 0 && h.userOf(l.word(h, i-1)) == user || i < int(h.words) && h.userOf(l.word(h, i)) == user {
		return
	}
	keys := l.keys()
	copy(keys[1:], keys[:len(keys)-1-user])
	h.users--
	for ; i < int(h.words); i++ {
		l.setWord(h, i, l.word(h, i)-h.rowOf(1))
	}
}
