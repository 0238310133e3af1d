package replica

import (
	"fmt"
	"io"
	"runtime"

	"headcount/node/internal/groups"
)

// Restore implements [raft.FSM]. A replica that is sent a snapshot is out of date, so it frees its memberships first,
// and answers no reads meanwhile. The file has matched its checksum by then. If it is refused all the same, the replica
// has no state left, and heals.
func (m replicaMachine) Restore(snapshot io.ReadCloser) error {
	defer m.owner.Changed()
	defer func() { m.purges.restore(m.Machine.Horizon()) }()
	if m.Machine.Index() == 0 {
		runtime.GC() // frees the replica that this one replaces: the garbage collector does not know its size
		return m.Machine.Restore(snapshot)
	}
	err := m.Machine.Install(snapshot, m.vacate)
	switch {
	case !m.isVacant():
	case err == nil:
		m.installs.Add(1)
	default:
		m.damaged.Store(&groups.Damage{Group: groups.ShardName(m.Shard), What: fmt.Sprintf("it gave up its state for a snapshot, which then failed: %v", err)})
		m.stop()
	}
	return err
}

func (r *Replica) vacate() {
	r.installs.Or(1)
	r.owner.Vacates()
	if r.answers.Load() {
		at, _ := r.progress.asOf(r.Machine.Index())
		r.stopAnswering(at)
	}
}

// Installs returns a number that grows when the replica frees its memberships, and again when it has a snapshot's. What
// was read of users holds only if the number was even before, and is the same afterwards.
func (r *Replica) Installs() uint64 { return r.installs.Load() }

func (r *Replica) isVacant() bool { return r.installs.Load()%2 == 1 }
