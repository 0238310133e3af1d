package table

import (
	"math"
	"math/bits"
)

// Never is the bucket of a membership that does not end.
const Never = math.MaxUint32

// wordBitsMax leaves the highest bit clear, so that words can be compared by subtraction.
const wordBitsMax = 63

// format says how the words of a leaf are packed. From the highest bit down, a word has the user, the segment, and
// the bucket less base. In a leaf with permanent memberships, the highest value of that field stands for [Never], so
// they cost the others one value and not 32 bits.
//
// The shifts are masked with 63, which spares the compiler's check of their range.
type format struct {
	base         uint32
	width        uint8 // in bytes
	segmentShift uint8
	userShift    uint8
	permanent    uint8 // 1 if it is such a leaf, else 0
}

func (f *format) mask() uint64 { return ^uint64(0) >> ((64 - 8*f.width) & 63) }

func (f *format) bucketMask() uint64 { return 1<<(f.segmentShift&63) - 1 }

func (f *format) segmentMask() uint64 { return 1<<((f.userShift-f.segmentShift)&63) - 1 }

func (f *format) userOf(word uint64) int { return int(word >> (f.userShift & 63)) }

func (f *format) segmentOf(word uint64) uint32 {
	return uint32(word >> (f.segmentShift & 63) & f.segmentMask())
}

// finite returns how many values of the bucket's field are offsets from base.
func (f *format) finite() uint64 { return 1<<(f.segmentShift&63) - uint64(f.permanent) }

func (f *format) bucketOf(word uint64) uint32 {
	return bucketAt(f.base, word&f.bucketMask(), f.finite())
}

func bucketAt(base uint32, offset, finite uint64) uint32 {
	bucket := base + uint32(offset)
	if offset == finite {
		bucket = Never
	}
	return bucket
}

// rowOf returns the lowest word that a user can have.
func (f *format) rowOf(user int) uint64 { return uint64(user) << (f.userShift & 63) }

// placeOf returns the lowest word that a user can have in a segment. For a segment beyond the format, it is the
// beginning of the next row.
func (f *format) placeOf(user int, segment uint32) uint64 {
	return f.rowOf(user) + min(uint64(segment), f.segmentMask()+1)<<(f.segmentShift&63)
}

func (f *format) pack(user int, segment, bucket uint32) uint64 {
	offset := uint64(bucket - f.base)
	if bucket == Never {
		offset = f.bucketMask()
	}
	return f.rowOf(user) | uint64(segment)<<(f.segmentShift&63) | offset
}

// fits and reaches report whether pack can hold these values. As one function, they would not be inlined.
func (f *format) fits(user int, segment uint32) bool {
	return user < LeafUsersMax && user <= f.userOf(f.mask()&(1<<wordBitsMax-1)) && uint64(segment) <= f.segmentMask()
}

func (f *format) reaches(bucket uint32) bool {
	if bucket == Never {
		return f.permanent == 1
	}
	return uint64(bucket)-uint64(f.base) < f.finite()
}

// outlook is what later memberships are expected to need. A leaf is encoded anew whenever one does not fit.
type outlook struct {
	bucket  uint32 // the lowest
	segment uint32 // the highest
}

// headerFor returns the header of a leaf for some memberships, at least one, which are in the order of
// [Leaf.AppendTo]. It fails if they have too many users.
func headerFor(members []Membership, expected outlook) (h header, ok bool) {
	users, segment, low, high, permanent := 0, uint32(0), expected.bucket, uint32(0), uint8(0)
	for i, x := range members {
		if i == 0 || x.Key.Lo != members[i-1].Key.Lo {
			users++
		}
		if segment = max(segment, x.Segment); x.Bucket == Never {
			permanent = 1
		} else {
			low, high = min(low, x.Bucket), max(high, x.Bucket)
		}
	}
	userBits, segmentBits, bucketBits := bits.Len(uint(users)), bits.Len32(segment), bits.Len32(max(high, low)-low+uint32(permanent))
	needed := userBits + segmentBits + bucketBits
	width := (needed + 7) / 8

	// The bits that remain of the last byte go where they are most likely to be needed.
	spare := min(8*width, wordBitsMax) - needed
	more := min(spare, max(bits.Len32(expected.segment)-segmentBits, 0))
	segmentBits += more
	bucketBits += (spare - more) / 2

	f := format{base: low, width: uint8(width), segmentShift: uint8(bucketBits), userShift: uint8(bucketBits + segmentBits), permanent: permanent}
	return header{uint32(len(members)), uint16(users), members[0].Key.Hi, f}, users <= LeafUsersMax && needed <= wordBitsMax
}
