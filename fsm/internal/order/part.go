package order

import (
	"encoding/binary"
	"math"
	"math/bits"
	"sync"

	"headcount/fsm/internal/slab"
)

// slot is a value as it lies in memory and in snapshots, in little endian:
//
//	hash    8 bytes; the lowest bit says that the value is a removal's
//	order   8 bytes
//	until   4 bytes: the last second of the store's clock at which it counts; 0: the slot is free
type slot [slotBytes]byte

const (
	slotBytes  = 20
	removalBit = 1
)

func makeSlot(hash uint64, v Value, until uint32) (s slot) {
	if hash &^= removalBit; v.Removal {
		hash |= removalBit
	}
	binary.LittleEndian.PutUint64(s[:], hash)
	binary.LittleEndian.PutUint64(s[8:], v.Order)
	binary.LittleEndian.PutUint32(s[16:], until)
	return s
}

func (s *slot) hash() uint64  { return binary.LittleEndian.Uint64(s[:]) &^ removalBit }
func (s *slot) value() Value  { return Value{binary.LittleEndian.Uint64(s[8:]), s[0]&removalBit != 0} }
func (s *slot) until() uint32 { return binary.LittleEndian.Uint32(s[16:]) }
func (s *slot) isFree() bool  { return s.until() == 0 }

func (s *slot) digest() uint64 {
	hi, lo := bits.Mul64(binary.LittleEndian.Uint64(s[:])+uint64(s.until())<<32, s.value().Order^0x9e3779b97f4a7c15)
	return hi ^ lo
}

// How many of a hundred slots are taken. With the ninth that waits for the sweep, a value that counts takes at most
// 20 bytes / 0.74 / (8/9), which is 30.4.
const (
	loadMin     = 68 // after a sweep, which has taken that ninth
	loadResized = 74
	loadMax     = 88
)

// part is a hash table with linear probing, whose values are sorted by hash (Amble and Knuth: "Ordered hash tables",
// 1974). So a search ends early even when the table is nearly full, and resizing and sweeping are one pass in order.
//
//	a value lies at its home or behind it, with no free slot between
//	the last slot is free
type part struct {
	Totals
	due   uint32 // it is swept after this second of the clock
	slots slab.Array[slot]
	homes uint64 // the first so many slots; the rest takes what overflows

	mu    sync.Mutex // held to change the part, and by views. It is the part's own, because a split hands that to another machine
	views []*partView
}

func newPart(values int64, due uint32) *part {
	p := &part{due: due}
	p.resize(values)
	return p
}

func loadPart(slots []byte, due uint32) *part {
	p := newPart(int64(len(slots)/slotBytes), due)
	for ; len(slots) > 0; slots = slots[slotBytes:] {
		if s := slot(slots); !s.isFree() {
			p.put(s)
		}
	}
	return p
}

func (p *part) home(hash uint64) int {
	home, _ := bits.Mul64(hash, p.homes)
	return int(home)
}

// find returns where a hash is, or belongs.
func (p *part) find(hash uint64) (i int, found bool) {
	slots := p.slots.All
	for i = p.home(hash); !slots[i].isFree() && slots[i].hash() < hash; {
		i++
	}
	return i, !slots[i].isFree() && slots[i].hash() == hash
}

func (p *part) put(s slot) {
	slots := p.slots.All
	i, found := p.find(s.hash())
	if found {
		p.drop(&slots[i])
	} else {
		free := i
		for !slots[free].isFree() {
			free++
		}
		if free == len(slots)-1 || p.Values*100 >= int64(p.homes)*loadMax {
			p.resize(int64(p.homes)*loadMax/100 + 1)
			p.put(s)
			return
		}
		p.keep(s.hash(), slot{})
		copy(slots[i+1:free+1], slots[i:free])
	}
	slots[i] = s
	p.Values, p.sum = p.Values+1, p.sum+s.digest()
}

// drop takes a value out of the totals. The caller overwrites it.
func (p *part) drop(s *slot) {
	p.keep(s.hash(), *s)
	p.Values, p.sum = p.Values-1, p.sum-s.digest()
}

// sweep removes the values that are over. It returns the last second of the next one that will be, or now.
func (p *part) sweep(now uint32) (first uint32) {
	slots, next := p.slots.All, 0
	first = math.MaxUint32
	for i := range slots {
		s := slots[i]
		if s.isFree() {
			continue
		}
		if slots[i] = (slot{}); s.until() < now {
			p.drop(&s)
			continue
		}
		next = max(next, p.home(s.hash())) + 1
		slots[next-1], first = s, min(first, s.until())
	}
	if p.Values*100 < int64(p.homes-homesMin)*loadMin {
		p.resize(p.Values)
	}
	if p.Values == 0 {
		return now
	}
	return first
}

const homesMin = 4

// resize moves the values into a table that is made for so many.
func (p *part) resize(values int64) {
	old := p.slots
	for homes := int(values*100/loadResized) + homesMin; ; homes += homes/8 + 1 {
		overflow := min(homes, 16+homes/256)
		p.slots = slab.NewArray[slot](homes + overflow)
		p.homes, p.Bytes = uint64(len(p.slots.All)-overflow), int64(len(p.slots.All))*slotBytes
		if p.fill(old.All) {
			old.Free()
			return
		}
		p.slots.Free()
	}
}

// fill puts sorted values into an empty table, and reports whether they fit.
func (p *part) fill(from []slot) bool {
	slots, next := p.slots.All, 0
	for i := range from {
		if s := &from[i]; !s.isFree() {
			if next = max(next, p.home(s.hash())) + 1; next == len(slots) {
				return false
			}
			slots[next-1] = *s
		}
	}
	return true
}
