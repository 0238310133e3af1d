package histogram

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
)

// A histogram is stored as its cells that are not empty, in ascending order and in little endian:
//
//	step    a varint: the number of the span, less that of the span after the last cell
//	cell    8 bytes, as in memory; a block's number is 0
//	block   if the cell refers to one: its 64 numbers, in words of 8 bytes, from the lowest bit up
//
// If there are permanent memberships, permanentMark and their count in 4 bytes come first.

// permanentMark is a step, and the beginning of a cell in a form that none has.
const permanentMark = "\x00\x03"

var errStored = errors.New("a histogram is cut short or out of bounds")

// Store appends the histogram in the form that [Histogram.Load] reads.
func (t *Histogram) Store(m *Memory, dst []byte) []byte {
	if t.permanent > 0 {
		dst = binary.LittleEndian.AppendUint32(append(dst, permanentMark...), t.permanent)
	}
	next := uint32(0)
	for i, ref := range t.groups {
		for j := 0; ref != 0 && j < groupCells; j++ {
			c, span := m.groups.At(ref)[j], (t.first+uint32(i))*groupCells+uint32(j)
			if c == 0 {
				continue
			}
			dst, next = binary.AppendUvarint(dst, uint64(span-next)), span+1
			if c&form != block {
				dst = binary.LittleEndian.AppendUint64(dst, uint64(c))
				continue
			}
			dst = binary.LittleEndian.AppendUint64(dst, uint64(newBlock(c.width(), 0, c.total())))
			for _, word := range m.words(c) {
				dst = binary.LittleEndian.AppendUint64(dst, word)
			}
		}
	}
	return dst
}

// Weight returns a number for a bucket. It lets a caller compare a histogram with memberships, in any order.
type Weight func(bucket uint32) uint64

// Load fills an empty histogram with one that was stored, and whose spans have buckets in (low, high]. It returns how
// many memberships it counts, and the sum of their weights.
func (t *Histogram) Load(m *Memory, data []byte, low, high uint32, weight Weight) (count int64, sum uint64, err error) {
	if rest, found := bytes.CutPrefix(data, []byte(permanentMark)); found && len(rest) >= 4 {
		t.permanent, data = binary.LittleEndian.Uint32(rest), rest[4:]
		count, sum = int64(t.permanent), uint64(t.permanent)*weight(Never)
	}
	for span := uint64(0); len(data) > 0; span++ {
		step, n := binary.Uvarint(data)
		if span += min(step, math.MaxUint32); n <= 0 || len(data) < n+8 || span < uint64(low/SpanBuckets) || span > uint64(high/SpanBuckets) {
			return 0, 0, errStored
		}
		c, first, total := cell(binary.LittleEndian.Uint64(data[n:])), uint32(span*SpanBuckets), uint64(0)
		switch data = data[n+8:]; {
		case c&form == list && c.total() <= listMax && c == trimmed(c, c.total()):
			for ; total < uint64(c.total()); total++ {
				sum += weight(first + c.listed(uint32(total)))
			}
		case c&form == block && c.width() < widths && c.number() == 0 && len(data) >= 16<<c.width():
			number, _ := m.blocks[c.width()].Alloc()
			c = newBlock(c.width(), number, c.total())
			words, shift, most := m.words(c), c.width()+1, largest(c.width())
			for i := range words {
				words[i], data = binary.LittleEndian.Uint64(data), data[8:]
				for rest := words[i]; rest != 0; {
					bit := uint32(bits.TrailingZeros64(rest)) >> shift << shift
					n := rest >> bit & most
					total, sum, rest = total+n, sum+n*weight(first+(uint32(i)*64+bit)>>shift), rest&^(most<<bit)
				}
			}
		}
		if total == 0 || total != uint64(c.total()) {
			return 0, 0, errStored
		}
		t.groupFor(m, uint32(span/groupCells))[span%groupCells] = c
		count += int64(total)
	}
	return count, sum, nil
}
