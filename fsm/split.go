package fsm

import (
	"encoding/binary"
	"slices"
	"sync"
)

// AppendSplit appends the entry that gives half of the shard's users to the new shard child, whose number must be above the
// parent's. A second entry for the same child changes nothing.
func AppendSplit(dst []byte, child uint32) []byte {
	return binary.AppendUvarint(append(dst, commandVersion, kindSplit), uint64(child))
}

// OnSplit sets the function that Apply calls at each split, before this machine gives up the child's users. adopt may call
// build once to get the child's machine, whose Apply blocks until adopt has returned. Call OnSplit before the first Apply.
func (m *Machine) OnSplit(adopt func(child uint32, build func() *Machine)) { m.adopt = adopt }

// halve prepares an entry, if it is a new split: it hands out the child, and returns the memberships that stay. What
// no [Preparation] has done of the division, it does now. It takes the lock step by step, so reads go on meanwhile.
func (m *Machine) halve(index uint64, entry []byte) *state {
	d := decoder{data: entry}
	if d.byte() != commandVersion || d.byte() != kindSplit {
		return nil
	}
	child := d.shard()
	if d.end() != nil || child <= m.config.Shard || m.Shape().HasChild(int(child)) {
		return nil
	}
	divided := sync.OnceValue(func() (d *division) {
		for d == nil {
			d = m.stepToSplit(child, index)
		}
		return d
	})
	if m.adopt != nil {
		m.adopt(child, func() *Machine { return divided().child })
	}
	return divided().halves[stays].state
}

// stepToSplit takes a step of the division. If none is left, it makes the halves the states of two shards, and returns
// the division.
func (m *Machine) stepToSplit(child uint32, index uint64) *division {
	m.mu.Lock()
	defer m.mu.Unlock()
	st := m.mu.state
	if st.division == nil {
		m.beginDivision()
	}
	if st.stepDivision() || st.division.beginPasses() {
		return nil
	}
	d, cuts := st.division, append(slices.Clip(st.lineage.cuts), cut{m.config.Shard, child, index, st.outbox.last()})
	d.halves[stays].complete(st, newLineage(m.config.Shard, cuts))

	d.child.mu.Lock()
	defer d.child.mu.Unlock()
	h := d.halves[goes]
	h.complete(st, newLineage(child, cuts))
	if st.order != nil {
		d.halves[stays].order, h.order = st.order.Split(d.depth)
	}
	d.halves[stays].uploads, h.uploads = st.uploads, st.uploadsOfChild()
	h.index, d.child.config.Shard = index, child
	h.rewrites.prepare(0)          // the parent answers for the time before
	for _, p := range st.history { // without their counts, so that the sums of the two histories are the old ones
		h.addHistory(HistoryPoint{At: p.At})
	}
	d.child.publish()
	return d
}

// complete gives a half what it needs beside its memberships.
func (h *half) complete(whole *state, l lineage) {
	h.setTime(whole.time)
	h.lastTick, h.settings = whole.lastTick, whole.settings
	h.lineage, h.extended, h.replaced = l, true, whole.replaced
	h.table.SetUneven(false)
	h.freeNumbers = h.freeNumbers[:0]
	for number, s := range slices.Backward(h.numbered) {
		if s == nil {
			h.freeNumbers = append(h.freeNumbers, uint32(number))
		} else if s.stage == discounted {
			s.stage = emptied
		}
	}
}

// switchTo makes the parent's half the machine's state, with what is not divided. The caller holds the lock.
func (m *Machine) switchTo(half *state) {
	whole := m.mu.state
	half.origins, half.originSum, half.outbox = whole.origins, whole.originSum, whole.outbox
	half.history, half.historySum = whole.history, whole.historySum
	half.rewrites = whole.rewrites
	half.moveReadWatermark(whole.readWatermark)
	m.mu.state = half
	whole.division.child.unborn.Done()
}
