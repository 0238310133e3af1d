package fsm_test

import (
	"maps"
	"math"

	"headcount/fsm"
)

// lists is what replicas must agree on once segments were emptied or replaced, or users suppressed.
type lists struct {
	extended   bool // any of it was asked for
	suppressed map[string]int64
	replaced   uint64

	// A membership is in the digest under the title that its segment was made with, and stays there
	// until it is drained when its segment is emptied.
	seeds   map[string]string // by title, where it is another
	emptied map[leftover]int
}

type leftover struct {
	membership
	end int64
}

func newLists() lists {
	return lists{suppressed: map[string]int64{}, seeds: map[string]string{}, emptied: map[leftover]int{}}
}

func (m *model) applyToList(r fsm.Record) (status fsm.Status, isNews bool) {
	m.extended = true
	segment, with := string(r.Segment), string(r.With)
	switch r.Op {
	case fsm.OpSuppress:
		return m.suppress(string(r.ID), r.Expiry, r.Expiry == fsm.Never)
	case fsm.OpUnsuppress:
		return m.unsuppress(string(r.ID)), true
	case fsm.OpEmpty:
		if m.emptySegment(segment) {
			return fsm.Emptied, true
		}
		return fsm.Absent, true
	}
	if r.Number <= m.replaced {
		return fsm.Replaced, false
	}
	m.replaced = r.Number
	return fsm.Replaced, m.takePlace(segment, with)
}

func (m *model) suppress(id string, until int64, permanent bool) (status fsm.Status, isNews bool) {
	end := roundUp(until, m.width)
	if permanent {
		end = endless
	} else if end/m.width > min(m.drained/m.width+reach, math.MaxUint32-1) {
		return fsm.OutOfRange, false
	}
	if until > m.time {
		m.suppressed[id] = max(m.suppressed[id], end)
	}
	m.erase(id)
	return fsm.Erased, true
}

func (m *model) unsuppress(id string) fsm.Status {
	end := m.suppressed[id]
	delete(m.suppressed, id)
	if end > m.time {
		return fsm.Deleted
	}
	return fsm.Absent
}

func (m *model) takePlace(segment, with string) (differ bool) {
	if segment == with {
		return false
	}
	m.emptySegment(segment)
	for who, end := range maps.Clone(m.ends) {
		if who.segment == with {
			delete(m.ends, who)
			m.ends[membership{who.id, segment}] = end
		}
	}
	m.setSeed(segment, m.seedOf(with))
	return true
}

// emptySegment reports whether the segment was counted.
func (m *model) emptySegment(segment string) (counted bool) {
	seed := m.seedOf(segment)
	for who, end := range m.ends {
		if who.segment == segment {
			counted = counted || end > m.time
			m.emptied[leftover{membership{who.id, seed}, end}]++
			delete(m.ends, who)
		}
	}
	return counted
}

func (m *model) seedOf(title string) string {
	if seed, ok := m.seeds[title]; ok {
		return seed
	}
	return title
}

func (m *model) setSeed(title, seed string) {
	if delete(m.seeds, title); seed != title {
		m.seeds[title] = seed
	}
}

// chooseSeed gives a new segment a seed that no other has.
func (m *model) chooseSeed(title string) {
	seed := title
	for taken := true; taken; {
		taken = false
		for _, other := range m.seeds {
			taken = taken || other == seed
		}
		if taken {
			seed += "'"
		}
	}
	m.setSeed(title, seed)
}

func (m *model) forgetSeeds() {
	titles := m.titles()
	maps.DeleteFunc(m.seeds, func(title, _ string) bool { return !titles[title] })
}

func (m *model) drainLists() {
	m.forgetSeeds()
	maps.DeleteFunc(m.emptied, func(l leftover, _ int) bool { return l.end <= m.drained })
	maps.DeleteFunc(m.suppressed, func(_ string, end int64) bool { return end <= m.drained })
}
