package fsm

import (
	"encoding/binary"
	"slices"
	"sync"

	"headcount/fsm/internal/table"
)

// AppendSplit appends the entry that gives half of the shard's users to a new one. A second such entry changes nothing.
func AppendSplit(dst []byte, child uint32) []byte {
	return binary.AppendUvarint(append(dst, commandVersion, kindSplit), uint64(child))
}

// OnSplit has Apply call adopt at each split, before this machine gives up the child's users. adopt may call build
// once, for the child's machine. OnSplit is called before the first Apply.
func (m *Machine) OnSplit(adopt func(child uint32, build func() *Machine)) { m.adopt = adopt }

// halve prepares an entry, if it is a new split: it hands out the child, and returns the memberships that stay.
// Only Apply changes what it reads, so it takes no lock for long, and reads go on meanwhile.
func (m *Machine) halve(index uint64, entry []byte) *state {
	d := decoder{data: entry}
	if d.byte() != commandVersion || d.byte() != kindSplit {
		return nil
	}
	child := d.shard()
	if d.end() != nil || child <= m.config.Shard || m.Shape().HasChild(int(child)) {
		return nil
	}
	m.mu.RLock()
	st := m.mu.state
	cuts := append(slices.Clip(st.lineage.cuts), cut{m.config.Shard, child, index, st.outbox.last()})
	m.mu.RUnlock()

	var adopting sync.WaitGroup
	defer adopting.Wait()
	if m.adopt != nil {
		adopting.Go(func() { m.adopt(child, func() *Machine { return m.child(st, cuts) }) })
	}
	return st.half(m.config, m.spool, cuts)
}

// child returns the machine that the last cut makes. It has the parent's ticks without their counts, so that the
// sums of the two histories are the old ones.
func (m *Machine) child(st *state, cuts []cut) *Machine {
	config, last := m.config, cuts[len(cuts)-1]
	config.Shard = last.child
	half := st.half(config, m.spool, cuts)
	half.index = last.index
	for _, p := range st.history {
		half.addHistory(HistoryPoint{At: p.At})
	}
	child := New(config)
	child.spool, child.mu.state = m.spool, half
	child.publish()
	return child
}

// half returns a state with the memberships that these cuts leave to a shard.
func (st *state) half(c Config, s Spool, cuts []cut) *state {
	h := newState(c, s)
	h.setTime(st.time)
	h.setWatermark(st.watermark)
	h.readWatermark, h.lastTick, h.settings = st.watermark, st.lastTick, st.settings
	h.lineage, h.extended, h.replaced = newLineage(c.Shard, cuts), true, st.replaced
	to := make([]*segment, len(st.numbered))
	for number, from := range st.numbered {
		switch {
		case from == nil || from.stage != inUse:
			continue
		case from == st.suppressed:
			h.suppressed = h.newSegment("", from.seed)
			to[number] = h.suppressed
		default:
			to[number] = h.addSegment(from.title, from.seed)
		}
		to[number].index.expect(from.stored / 2)
	}
	const memberBytesMax = 16 // the table may be larger by what is not swept yet
	h.table.Reserve(min(st.table.Used(), st.members*memberBytesMax) / 2)
	h.copyHalf(st.table, to)
	for _, s := range to {
		if s != nil && s.stored == 0 {
			h.dropSegment(s)
		}
	}
	return h
}

// copyHalf stores those memberships of another table that are of this lineage. to has their segments, by their
// numbers in that table.
func (st *state) copyHalf(whole *table.Table, to []*segment) {
	var all, own []table.Membership
	for leaf := range whole.All() {
		all, own = leaf.AppendTo(all[:0]), own[:0]
		for _, x := range all {
			if s := to[x.Segment]; s != nil && x.Bucket > st.watermark && st.lineage.had(x.Key, len(st.lineage.cuts)) {
				own = append(own, table.Membership{Key: x.Key, Segment: s.number, Bucket: x.Bucket})
			}
		}
		mustHavePlace(st.load(own))
	}
}

// inherit gives a parent's half what is not divided.
func (st *state) inherit(whole *state) {
	st.origins, st.originSum, st.outbox = whole.origins, whole.originSum, whole.outbox
	st.history, st.historySum = whole.history, whole.historySum
	st.moveReadWatermark(whole.readWatermark)
}
