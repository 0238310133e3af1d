package document

import (
	"slices"

	"headcount/cluster"
)

// replacementsMax bounds those that are remembered. A download needs all that a nightly import makes while it lasts.
const replacementsMax = 10_000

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

// Spares reports whether the replacements after one number and up to another are known to leave these segments alone.
func (k *Keeper) Spares(after, upTo uint64, titles []string) bool {
	replaced, complete := k.Replaced(after, upTo)
	return complete && !slices.ContainsFunc(replaced, func(title string) bool { return slices.Contains(titles, title) })
}

// Replaced returns both titles of each replacement after one number and up to another, and whether it knows them all.
func (k *Keeper) Replaced(after, upTo uint64) (titles []string, complete bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := &k.replacements
	for _, one := range slices.Backward(r.list) {
		if one.Number <= after {
			break
		} else if one.Number <= upTo {
			titles = append(titles, one.Title, one.With)
		}
	}
	return titles, after >= upTo || after >= r.from && upTo <= r.to
}

// ReplacedUpTo returns a number up to which every shard has committed all replacements.
func (k *Keeper) ReplacedUpTo() uint64 {
	s := k.Newest()
	if s.Replacement != nil {
		return s.Replacement.Number - 1
	}
	return s.Revision
}
