package fsm

import "headcount/fsm/internal/table"

// half is a state with some users of another, which is being divided. The segment that counts the half's members of a
// segment of the whole is its twin. Twins have the same number, so a row moves as it is.
type half struct {
	*state
	backlog *backlog           // nil unless a snapshot of the half is being written
	taken   []table.Membership // counted, and not in the table yet

	owed, pass pass // of discount: the next, and the one under way
}

// twin returns that of a segment of the whole, and makes it if need be.
func (h *half) twin(s *segment) *segment {
	if missing := int(s.number) + 1 - len(h.numbered); missing > 0 {
		h.numbered = append(h.numbered, make([]*segment, missing)...)
	}
	twin := h.numbered[s.number]
	if twin == nil {
		twin = &segment{number: s.number, seed: s.seed}
		twin.index.expect(s.stored / 2)
		h.numbered[s.number] = twin
		h.name(twin, s.title)
	}
	return twin
}

// take counts a membership that moves here. The table has it after storeTaken.
func (h *half) take(s *segment, x table.Membership) {
	h.enter(h.twin(s), x.Key, x.Bucket)
	h.taken = append(h.taken, x)
}

func (h *half) storeTaken() {
	h.settle()
	mustHavePlace(h.table.AddAll(h.taken))
	h.backlog.add(h.taken)
	h.taken = h.taken[:0]
}

// hold, move and end are those of the state, for a segment of the whole.

func (h *half) hold(s *segment, p *table.Place, bucket uint32) {
	h.state.hold(h.twin(s), p, bucket)
	h.backlog.change(p.Key, s.number, bucket)
}

func (h *half) move(s *segment, p *table.Place, bucket uint32) {
	h.state.move(h.twin(s), p, bucket)
	h.backlog.change(p.Key, s.number, bucket)
}

func (h *half) end(s *segment, x table.Membership) {
	h.state.end(h.twin(s), x)
	h.backlog.change(x.Key, s.number, 0)
}
