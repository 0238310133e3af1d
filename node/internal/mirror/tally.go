package mirror

import (
	"encoding/binary"
	"math/rand/v2"

	"headcount/fsm"
	"headcount/internal/wire"
)

// Tally is the counts of a shard at one index and instant, as mirrors get them. It is immutable.
type Tally struct {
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
func takeTally(m *fsm.Machine, now, bucket int64, known *titles) *Tally {
	type segment struct {
		title string
		count int64
	}
	t := &Tally{bucket: bucket, shape: m.Shape(), used: m.UsedBytes(), titles: known, counts: make([]int64, len(known.list))}
	found := make([]segment, 0, len(known.list))
	if t.index = m.Counts(now, func(title string, count int64) { found = append(found, segment{title, count}) }); m.Shape() != t.shape {
		return nil
	}
	fit := len(found) == len(known.list)
	for i := 0; fit && i < len(found); i++ {
		place := i // as a rule, since a machine keeps its order
		if known.list[i] != found[i].title {
			place, fit = known.place[found[i].title]
		}
		t.counts[place] = found[i].count
	}
	if !fit {
		list := make([]string, len(found))
		t.counts = make([]int64, len(found))
		for i, s := range found {
			list[i], t.counts[i] = s.title, s.count
		}
		t.titles = newTitles(rand.Uint64(), list)
	}
	return t
}

// Index returns the index of the last entry which the counts include.
func (t *Tally) Index() uint64 { return t.index }

// Shape is [fsm.Machine.Shape].
func (t *Tally) Shape() fsm.Shape { return t.shape }

// UsedBytes is [fsm.Machine.UsedBytes].
func (t *Tally) UsedBytes() int64 { return t.used }

// Count is [fsm.Machine.Count], at the instant of the tally.
func (t *Tally) Count(_ int64, title []byte) (count int64, index uint64) {
	if place, ok := t.titles.place[string(title)]; ok {
		count = t.counts[place]
	}
	return count, t.index
}

// Counts is [fsm.Machine.Counts], at the instant of the tally.
func (t *Tally) Counts(_ int64, visit func(title string, count int64)) (index uint64) {
	for i, title := range t.titles.list {
		visit(title, t.counts[i])
	}
	return t.index
}

// append encodes the tally for a mirror that has the titles of this name.
func (t *Tally) append(b []byte, titlesName uint64) []byte {
	b = wire.Append(b, t.index, uint64(t.bucket), t.shape.Replaced, t.shape.Children, uint64(t.used), t.titles.name, uint64(len(t.counts)))
	for i, count := range t.counts {
		if b = binary.AppendUvarint(b, uint64(count)); t.titles.name != titlesName {
			b = wire.AppendText(b, t.titles.list[i])
		}
	}
	return b
}

// readTally reads what [Tally.append] wrote for these titles.
func readTally(f *wire.Reader, known *titles) *Tally {
	t := &Tally{index: f.Number(), bucket: int64(f.Number()), shape: fsm.Shape{Replaced: f.Number(), Children: f.Number()}, used: int64(f.Number()), titles: known}
	name := f.Number()
	t.counts = make([]int64, f.Length())
	var list []string
	for i := range t.counts {
		if t.counts[i] = int64(f.Number()); name != known.name {
			list = append(list, f.Text())
		}
	}
	if name != known.name {
		t.titles = newTitles(name, list)
	}
	f.Damaged = f.Damaged || len(t.counts) != len(t.titles.list)
	return t
}
