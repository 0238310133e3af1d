package node

import (
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"headcount/cluster"
)

// replacementsMax bounds those that are remembered. Shards that answer differ by one or two.
const replacementsMax = 256

// replacements is the cluster group's machine as Raft gets it. It remembers which segments the last replacements
// were about: shards that differ in which of them they have applied still add up for all other segments.
type replacements struct {
	*cluster.Machine

	mu       sync.Mutex
	list     []cluster.Replacement // all whose numbers are in (from, to], ascending
	from, to uint64                // revisions
}

// Apply implements [raft.FSM].
func (r *replacements) Apply(l *raft.Log) any {
	r.mu.Lock()
	defer r.mu.Unlock()
	result := r.Machine.Apply(l)
	state := r.State()
	if begun := state.Replacement; begun != nil && begun.Number > r.to {
		r.list = append(r.list, *begun)
	}
	if len(r.list) > replacementsMax {
		r.from, r.list = r.list[0].Number, r.list[1:]
	}
	r.to = state.Revision
	return result
}

// Restore implements [raft.FSM]. A snapshot says only whether there were replacements before it.
func (r *replacements) Restore(snapshot io.ReadCloser) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.Machine.Restore(snapshot)
	state := r.State()
	r.list, r.from, r.to = nil, 0, state.Revision
	if len(state.Replaced) > 0 {
		r.from = state.Revision
	}
	return err
}

// spare reports whether the replacements after one number and up to another are known to leave these segments alone.
func (r *replacements) spare(after, upTo uint64, titles []string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return after >= r.from && upTo <= r.to && !slices.ContainsFunc(r.list, func(one cluster.Replacement) bool {
		return after < one.Number && one.Number <= upTo && (slices.Contains(titles, one.Title) || slices.Contains(titles, one.With))
	})
}
