package histogram

import "headcount/fsm/internal/prefetch"

// Probe finds the counter of a bucket in steps. Each step prefetches the memory that the next one reads, and Add and Remove
// then need no search. A probe may become outdated, but stays safe to use until buckets are dropped from the histogram. The
// zero Probe has found nothing, and is safe to use too.
type Probe struct {
	cell   *cell   // nil: there is none
	word   *uint64 // has the bucket's number; nil: the cell is no block
	refers uint32  // what of the cell led to word
	bucket uint32
}

// Prefetch begins to read what [Probe.Cell] needs.
func (t *Histogram) Prefetch(bucket uint32) {
	number, _, _ := place(bucket)
	if i := number - t.first; i < uint32(len(t.groups)) {
		prefetch.Of(&t.groups[i])
	}
}

// Cell starts a new probe: it finds the cell of a bucket, and prefetches that cell.
func (b *Probe) Cell(t *Histogram, m *Memory, bucket uint32) {
	number, cell, _ := place(bucket)
	*b = Probe{bucket: bucket}
	if i := number - t.first; i < uint32(len(t.groups)) && t.groups[i] != 0 && bucket != Never {
		b.cell = &m.groups.At(t.groups[i])[cell]
		prefetch.Of(b.cell)
	}
}

// Number finds and prefetches the counter that the probed cell refers to.
func (b *Probe) Number(m *Memory) {
	if b.cell == nil {
		return
	}
	if c := *b.cell; c&form == block {
		_, _, position := place(b.bucket)
		b.word, b.refers = &m.words(c)[position<<(c.width()+1)/64], c.refers()
		prefetch.Of(b.word)
	}
}

// leads reports whether the bucket was probed, and is counted where it was then.
func (b *Probe) leads(bucket uint32) bool {
	return b.word != nil && b.bucket == bucket && b.cell.refers() == b.refers
}

// number returns where in the word the number is, and the highest that it can be.
func (b *Probe) number() (shift uint32, most uint64) {
	_, _, position := place(b.bucket)
	width := b.cell.width()
	return position << (width + 1) % 64, largest(width)
}

// Add is [Histogram.Add] of the histogram that was probed.
func (b *Probe) Add(t *Histogram, m *Memory, bucket uint32) {
	if b.leads(bucket) {
		if shift, most := b.number(); *b.word>>shift&most != most {
			*b.word += 1 << shift
			*b.cell += blockOne
			return
		}
	}
	t.Add(m, bucket)
}

// Remove is [Histogram.Remove] of the histogram that was probed.
func (b *Probe) Remove(t *Histogram, m *Memory, bucket uint32) {
	if b.leads(bucket) && b.cell.total() > fewest {
		if shift, most := b.number(); *b.word>>shift&most != 0 {
			*b.word -= 1 << shift
			*b.cell -= blockOne
			return
		}
	}
	t.Remove(m, bucket)
}
