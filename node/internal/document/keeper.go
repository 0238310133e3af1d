// Package document keeps a node's copy of the cluster's document, a [cluster.State]: the nodes, the settings, and
// where the shards are. The cluster group, a Raft group of all nodes, replicates it.
//
// A node learns of the document from that group's log, from its own disk, and from the reports of other nodes. All
// of these are committed, but they differ in age, above all after a start: the log is replayed from its last snapshot,
// and only once the group has a leader. So a decision says which of three it takes:
//
//	Applied   What this node's log has yielded. For what must agree with the log: the commands of the cluster
//	          group's leader, which has applied everything; and whether this node has entered the cluster.
//	Stored    What is on this node's disk. For what a restart must not take back: opening, splitting and deleting
//	          replicas, and changing their voters. The node routes requests by a stored document too.
//	Newest    The later of the two. For all else: addresses, who is a member, settings, status.
//
// Stored and Newest never go back. Since neither needs the log, shards open and splits go on while the cluster
// group has no majority.
package document

import (
	"context"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/datadir"
)

// Keeper is the one owner of the document on a node, and the cluster group's [raft.FSM]. Its methods may be called
// from any goroutine.
type Keeper struct {
	machine *cluster.Machine
	dir     *datadir.Dir
	changed wait.Signal // the applied, the stored or the newest document
	catalog catalog

	mu           sync.Mutex // held while the machine changes
	replacements replacements
}

// NewKeeper returns a Keeper that has applied nothing, and has stored what the directory has.
func NewKeeper(dir *datadir.Dir) *Keeper { return &Keeper{machine: cluster.NewMachine(), dir: dir} }

// Applied returns the document that this node's log has yielded so far. It is never nil.
func (k *Keeper) Applied() *cluster.State { return k.machine.State() }

// Stored returns the document that is on this node's disk; nil until the node is in a cluster.
func (k *Keeper) Stored() *cluster.State { return k.dir.Document() }

// Newest returns the later of the applied and the stored document. It is never nil.
func (k *Keeper) Newest() *cluster.State {
	applied := k.Applied()
	if stored := k.Stored(); stored != nil && stored.Revision > applied.Revision {
		return stored
	}
	return applied
}

// Changed returns a channel that is closed when the applied, the stored or the newest document next changes. Take it before
// reading them.
func (k *Keeper) Changed() <-chan struct{} { return k.changed.Next() }

// Until waits until holds returns true, and calls holds again whenever the document changes. It returns false if ctx ends
// first.
func (k *Keeper) Until(ctx context.Context, holds func() bool) bool {
	return k.changed.Until(ctx, holds)
}

// Follow stores each new document and then calls use with it, until ctx ends or the disk fails. It skips documents that are
// outdated by then.
func (k *Keeper) Follow(ctx context.Context, use func(*cluster.State)) (err error) {
	var seen, used *cluster.State
	k.Until(ctx, func() bool {
		// The log's copy of a revision may come after another's, and has the last word.
		if s := k.Newest(); s.Birth != nil && s != seen {
			seen = s
			if err = k.store(s); err == nil && k.Stored() != used {
				used = k.Stored()
				use(used)
			}
		}
		return err != nil
	})
	return err
}

// Take stores another node's document, if it is a later one of this node's cluster. It fails only if the disk does.
func (k *Keeper) Take(theirs *cluster.State) error {
	if birth := k.Newest().Birth; birth == nil || theirs.Birth == nil || theirs.Birth.Incarnation != birth.Incarnation {
		return nil
	}
	if stored := k.Stored(); stored != nil && stored.Revision >= theirs.Revision {
		return nil
	}
	return k.store(theirs)
}

func (k *Keeper) store(s *cluster.State) error {
	defer k.changed.Notify()
	return k.dir.Store(s)
}

// Apply implements [raft.FSM].
func (k *Keeper) Apply(l *raft.Log) any {
	defer k.changed.Notify()
	k.mu.Lock()
	defer k.mu.Unlock()
	result := k.machine.Apply(l)
	k.replacements.applied(k.Applied())
	return result
}

// Snapshot implements [raft.FSM].
func (k *Keeper) Snapshot() (raft.FSMSnapshot, error) { return k.machine.Snapshot() }

// Restore implements [raft.FSM].
func (k *Keeper) Restore(snapshot io.ReadCloser) error {
	defer k.changed.Notify()
	k.mu.Lock()
	defer k.mu.Unlock()
	err := k.machine.Restore(snapshot)
	k.replacements.restored(k.Applied())
	return err
}
