package node

import (
	"encoding/binary"
	"math/rand/v2"

	"headcount/fsm"
)

// tally is the counts of a shard at one index and instant, as mirrors get them. It is immutable.
type tally struct {
	index  uint64
	bucket int64 // the last that had ended
	shape  fsm.Shape
	used   int64 // bytes of the replica
	titles *titles
	counts []int64 // by the place of the title
}

// titles gives each segment a place. It is immutable, and shared by all tallies until segments come or go.
type titles struct {
	name  uint64 // drawn at random, so that a mirror can say which it has
	list  []string
	place map[string]int
}

func newTitles(name uint64, list []string) *titles {
	t := &titles{name, list, make(map[string]int, len(list))}
	for i, title := range list {
		t.place[title] = i
	}
	return t
}

// takeTally counts a machine, by these titles if they still fit. It returns nil if the machine changes its shape
// meanwhile.
func takeTally(m *fsm.Machine, now, bucket int64, known *titles) *tally {
	t := &tally{bucket: bucket, shape: m.Shape(), used: m.UsedBytes(), titles: known, counts: make([]int64, len(known.list))}
	found := make([]SegmentCount, 0, len(known.list))
	if t.index = m.Counts(now, func(title string, count int64) { found = append(found, SegmentCount{title, count}) }); m.Shape() != t.shape {
		return nil
	}
	fit := len(found) == len(known.list)
	for i := 0; fit && i < len(found); i++ {
		var place int
		place, fit = known.place[found[i].Title]
		t.counts[place] = found[i].UsersCount
	}
	if !fit {
		list := make([]string, len(found))
		t.counts = make([]int64, len(found))
		for i, s := range found {
			list[i], t.counts[i] = s.Title, s.UsersCount
		}
		t.titles = newTitles(rand.Uint64(), list)
	}
	return t
}

func (t *tally) Index() uint64    { return t.index }
func (t *tally) Shape() fsm.Shape { return t.shape }
func (t *tally) UsedBytes() int64 { return t.used }

func (t *tally) Count(_ int64, title []byte) (count int64, index uint64) {
	if place, ok := t.titles.place[string(title)]; ok {
		count = t.counts[place]
	}
	return count, t.index
}

func (t *tally) Counts(_ int64, visit func(title string, count int64)) (index uint64) {
	for i, title := range t.titles.list {
		visit(title, t.counts[i])
	}
	return t.index
}

// append encodes the tally for who has the titles of this name.
func (t *tally) append(b []byte, titlesName uint64) []byte {
	b = appendNumbers(b, t.index, uint64(t.bucket), t.shape.Replaced, t.shape.Children, uint64(t.used), t.titles.name, uint64(len(t.counts)))
	for i, count := range t.counts {
		if b = binary.AppendUvarint(b, uint64(count)); t.titles.name != titlesName {
			b = appendText(b, t.titles.list[i])
		}
	}
	return b
}

// tally reads what [tally.append] wrote for these titles.
func (f *fields) tally(known *titles) *tally {
	t := &tally{index: f.number(), bucket: int64(f.number()), shape: fsm.Shape{Replaced: f.number(), Children: f.number()}, used: int64(f.number()), titles: known}
	name := f.number()
	t.counts = make([]int64, f.length())
	var list []string
	for i := range t.counts {
		if t.counts[i] = int64(f.number()); name != known.name {
			list = append(list, f.text())
		}
	}
	if name != known.name {
		t.titles = newTitles(name, list)
	}
	f.damaged = f.damaged || len(t.counts) != len(t.titles.list)
	return t
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendText(b []byte, text string) []byte {
	return append(appendNumbers(b, uint64(len(text))), text...)
}

// fields reads a message of numbers and texts.
type fields struct {
	rest    []byte
	damaged bool
}

func (f *fields) number() uint64 {
	n, size := binary.Uvarint(f.rest)
	f.rest, f.damaged = f.rest[max(size, 0):], f.damaged || size <= 0
	return n
}

// length reads the number of things that follow, each of a byte or more.
func (f *fields) length() int {
	if n := f.number(); n <= uint64(len(f.rest)) {
		return int(n)
	}
	f.damaged = true
	return 0
}

func (f *fields) text() (text string) {
	n := f.length()
	text, f.rest = string(f.rest[:n]), f.rest[n:]
	return text
}
