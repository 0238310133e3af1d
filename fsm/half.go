package fsm

import (
	"math"

	"headcount/fsm/internal/table"
)

// half is a state with some users of another, which is being divided. The segment that counts the half's members of a
// segment of the whole is its twin. Twins have the same number, so a row moves as it is.
type half struct {
	*state
	backlog *backlog           // nil unless a snapshot of the half is being written
	taken   []table.Membership // not in the table yet
	seeds   []uint64           // of the twins, by number; closer together than in the twins
	census  census             // of the memberships that were taken. A twin is settled before it loses members

	owed, pass pass // of discount: the next, and the one under way
}

// twin returns the twin of a segment of the whole state, and creates it if necessary.
func (h *half) twin(s *segment) *segment {
	if missing := int(s.number) + 1 - len(h.numbered); missing > 0 {
		h.numbered = append(h.numbered, make([]*segment, missing)...)
		h.seeds = append(h.seeds, make([]uint64, missing)...)
	}
	twin := h.numbered[s.number]
	if twin == nil {
		twin = &segment{number: s.number, seed: s.seed}
		twin.index.expect(h.hints, s.stored/2)
		h.numbered[s.number], h.seeds[s.number] = twin, s.seed
		h.name(twin, s.title)
	}
	return twin
}

// take notes a membership that moves here, of one of the whole's segments. The half has it after storeTaken.
func (h *half) take(x *table.Membership, segments []*segment) {
	if int(x.Segment) >= len(h.numbered) || h.numbered[x.Segment] == nil {
		h.twin(segments[x.Segment])
	}
	h.taken = append(h.taken, *x)
}

func (h *half) storeTaken() {
	h.census.add(h.taken)
	h.memberSum += h.sums.addDigests(h.seeds, h.taken)
	mustHavePlace(h.table.AddAll(h.taken))
	h.taken = h.taken[:0]
}

func (h *half) drain(watermark uint32) {
	h.census.settleSome(math.MaxInt)
	h.state.drain(watermark)
}

// hold, move and end call the state's methods of the same names on the twin of a segment of the whole.

func (h *half) hold(s *segment, p *table.Place, bucket uint32) {
	h.state.hold(h.twin(s), p, bucket)
	h.backlog.change(p.Key, s.number, bucket)
}

func (h *half) move(s *segment, p *table.Place, bucket uint32) {
	h.census.settle(s.number)
	h.state.move(h.twin(s), p, bucket)
	h.backlog.change(p.Key, s.number, bucket)
}

func (h *half) end(s *segment, x table.Membership) {
	h.census.settle(s.number)
	h.state.end(h.twin(s), x)
	h.backlog.change(x.Key, s.number, 0)
}
