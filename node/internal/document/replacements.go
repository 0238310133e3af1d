package document

import (
	"slices"

	"headcount/cluster"
	"headcount/internal/audience"
)

// replacementsMax bounds the replacements that are remembered. Shards that answer differ by one or two.
const replacementsMax = 256

// replacements remembers which segments the last replacements were about. Shards that differ in which of them
// they have applied still add up for all other segments.
type replacements struct {
	list     []cluster.Replacement // all whose numbers are in (from, to], ascending
	from, to uint64                // revisions
}

// applied notes the document after an entry.
func (r *replacements) applied(s *cluster.State) {
	if begun := s.Replacement; begun != nil && begun.Number > r.to {
		r.list = append(r.list, *begun)
	}
	if len(r.list) > replacementsMax {
		r.from, r.list = r.list[0].Number, r.list[1:]
	}
	r.to = s.Revision
}

// restored notes the document of a snapshot, which says only whether there were replacements before it.
func (r *replacements) restored(s *cluster.State) {
	*r = replacements{to: s.Revision}
	if len(s.Replaced) > 0 {
		r.from = s.Revision
	}
}

// Spares reports whether the replacements numbered above after, up to and including upTo, are known to involve no segment
// of the operands.
func (k *Keeper) Spares(after, upTo uint64, operands audience.Operands) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := &k.replacements
	return after >= r.from && upTo <= r.to && !slices.ContainsFunc(r.list, func(one cluster.Replacement) bool {
		return after < one.Number && one.Number <= upTo && (operands.Match(one.Title) || operands.Match(one.With))
	})
}
