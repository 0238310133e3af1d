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
		m.damaged.Store(&groups.Damage{Group: groups.ShardName(m.Shard), What: fmt.Sprintf("the replica discarded its state to install a snapshot, and the installation failed: %v", err)})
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

// Installs returns a counter that grows when the replica frees its memberships to install a snapshot, and again when the
// snapshot is installed. A read of users is valid only if the counter was even before the read, and is unchanged after it.
func (r *Replica) Installs() uint64 { return r.installs.Load() }

func (r *Replica) isVacant() bool { return r.installs.Load()%2 == 1 }
