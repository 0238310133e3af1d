package fsm

import "slices"

// After a split, the digest has nothing of emptied segments. But the memberships that had moved to a half when their
// segment was emptied are in its sums, and which those are differs between replicas. So a pass over the half's table
// subtracts them. It cannot remove them, because views may need them. It subtracts them from state.emptied too, to which
// the sweep will add them.

// pass is the leaves that have memberships of some emptied segments. The zero pass has none.
type pass struct {
	whole bool     // all leaves
	hints []uint32 // otherwise these
	from  uint64   // the leaves before it are visited
}

func (p *pass) isEmpty() bool { return !p.whole && len(p.hints) == 0 }

// emptyTwin empties a segment of the half, and adds its leaves to the next pass.
func (h *half) emptyTwin(twin *segment) {
	h.census.settle(twin.number)
	if h.owed.whole || twin.index.missing || len(h.owed.hints) > h.scanHintsMax() {
		h.owed = pass{whole: true}
	} else {
		h.owed.hints = twin.index.list.AppendTo(h.hints, h.owed.hints)
	}
	h.emptySegment(twin)
}

// beginPass begins the next pass if one is owed. None may be under way.
func (h *half) beginPass() {
	if !h.owed.isEmpty() {
		h.pass, h.owed = h.owed, pass{}
		slices.Sort(h.pass.hints)
		h.restage(emptied, discounting)
	}
}

// discount visits about so many memberships of the pass, and reports whether one was under way.
func (h *half) discount(members int) bool {
	p := &h.pass
	if p.isEmpty() {
		return false
	}
	for members > 0 && !p.isEmpty() {
		if !p.whole {
			p.from = firstOf(p.hints[0])
		}
		leaf, next := h.table.Read(p.from)
		h.taken = leaf.AppendTo(h.taken)
		for _, x := range h.taken {
			if x.Bucket > h.watermark && h.numbered[x.Segment].stage == discounting {
				sum := membershipDigest(h.numbered[x.Segment].seed, x.Key, x.Bucket)
				h.memberSum -= sum
				h.sums.add(x.Bucket, -sum)
				h.emptied.add(x.Bucket, -sum)
			}
		}
		members, h.taken = members-max(len(h.taken), 1), h.taken[:0]
		p.moveTo(next)
	}
	if p.isEmpty() {
		h.restage(discounting, discounted)
	}
	return true
}

// moveTo leaves out the leaves before a key's first bits. 0 is the end of the table.
func (p *pass) moveTo(next uint64) {
	if p.from = next; next == 0 {
		*p = pass{}
	}
	for len(p.hints) > 0 && firstOf(p.hints[0]) < next {
		p.hints = p.hints[1:]
	}
}

func (h *half) restage(from, to stage) {
	for _, s := range h.numbered {
		if s != nil && s.stage == from {
			s.stage = to
		}
	}
}
