package datadir

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// startsMax bounds the starts that a directory remembers. What others have seen of earlier ones proves nothing.
const startsMax = 32

// Stamp is a moment in the life of a data directory. A node tells others only stamps that are on its disk. So if another
// node has seen one that the directory lacks, the directory is an older copy: see [Dir.Lacks].
type Stamp struct {
	Instance string `json:"instance"`
	Epoch    uint64 `json:"epoch"` // of the start
	Step     uint64 `json:"step"`  // rises during it, as the logs grow
}

// Before reports whether a stamp is outdated by another of the same node.
func (s Stamp) Before(other Stamp) bool {
	return s.Instance != other.Instance || s.Epoch < other.Epoch || s.Epoch == other.Epoch && s.Step < other.Step
}

// start begins an epoch. It goes by the clock, because a count would repeat itself in an older copy of the directory.
func (w *Identity) start() {
	w.Epoch = max(w.Epoch+1, uint64(max(time.Now().UnixMilli(), 0)))
	w.Starts = slices.Concat(w.Starts[max(len(w.Starts)-startsMax+1, 0):], []Stamp{{Instance: w.Instance, Epoch: w.Epoch}})
}

// Stamp returns the latest stamp that is on disk.
func (d *Dir) Stamp() Stamp {
	starts := d.identity.Load().Starts
	return starts[len(starts)-1]
}

// Seen returns the stamps of other nodes that are on disk, by ID, in a new map.
func (d *Dir) Seen() map[string]Stamp { return cloned(d.identity.Load().Seen) }

// Advance stores the stamps of other nodes. If the logs have grown, it gives the directory a later stamp.
func (d *Dir) Advance(seen map[string]Stamp, grown bool) error {
	return d.update(func(w *Identity) bool {
		changed := grown || !maps.Equal(seen, w.Seen)
		if w.Seen = seen; grown {
			w.Starts = slices.Clone(w.Starts)
			w.Starts[len(w.Starts)-1].Step++
		}
		return changed
	})
}

// Lacks reports whether another node has seen a stamp of this directory that it does not have.
func (d *Dir) Lacks(seen Stamp) bool {
	starts := d.identity.Load().Starts
	return seen.Instance == d.Instance && seen.Epoch >= starts[0].Epoch &&
		!slices.ContainsFunc(starts, func(own Stamp) bool { return own.Epoch == seen.Epoch && own.Step >= seen.Step })
}

// NoteCaughtUp notes that all replicas have caught up with leaders since this start.
func (d *Dir) NoteCaughtUp() error {
	return d.update(func(w *Identity) bool {
		w.CaughtUp = w.Epoch
		return true
	})
}

// CaughtUpAfter reports whether [Dir.NoteCaughtUp] was called in a later start than a stamp's.
func (d *Dir) CaughtUpAfter(s Stamp) bool { return d.identity.Load().CaughtUp > s.Epoch }

// SetBack records that the directory is an older copy: it lacks the stamp seen, which the node by has seen. SetBack bars
// the group from being opened, and begins a later epoch, so that earlier stamps no longer count as evidence.
func (d *Dir) SetBack(seen Stamp, by, group string) error {
	return d.update(func(w *Identity) bool {
		w.Epoch, w.Starts = max(w.Epoch, seen.Epoch), nil
		w.start()
		w.bar(group, Bar{Why: fmt.Sprintf("%s is an older copy of the data directory that node %s has known", d.Path, by)})
		return true
	})
}

func cloned[V any](m map[string]V) map[string]V {
	c := make(map[string]V, len(m)+1)
	maps.Copy(c, m)
	return c
}
