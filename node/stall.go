package node

import (
	"fmt"
	"slices"
	"time"
)

// After how many heartbeat timeouts in which it applied nothing of what is committed a replica gives up its
// leadership, and its data.
const (
	stalledLeaderTimeouts  = 5
	stalledReplicaTimeouts = 30
)

// watchProgress acts when this replica does not follow its log, until it stops:
//
//	older than ageMax, under a leader that is not    it stops answering, and a mirror does
//	it leads, and applies nothing                    it hands the leadership over
//	it applies nothing for long                      it counts as damaged, and is replaced
//
// Checks are counted, and not time: a process that was paused has not stalled.
func (r *replica) watchProgress() {
	n, s := r.node, r.node.core.Load().shards[r.shard]
	checks := func(timeouts time.Duration) int {
		return max(int(timeouts*n.options.Raft.HeartbeatTimeout/reportEvery), int(timeouts))
	}
	applied, stalled := r.machine.Index(), 0
	every(r.ctx, reportEvery, func() {
		at, lacks := r.asOf()
		if lacks && time.Since(at) > ageMax && s.health.isLed() && r.answers.Swap(false) {
			r.logger.Warn("the replica is behind its leader, and answers no reads until it has caught up", "index", r.machine.Index())
			n.renewCore() // for the mirror
		}
		index := r.machine.Index()
		isBusy := index > applied || r.halving.Load() || r.group.Installing() > index
		isOwed := r.lastCommand() > index || lacks && s.health.isLed()
		if applied = index; isBusy || !isOwed {
			stalled = 0
			return
		}
		if stalled++; stalled%checks(stalledLeaderTimeouts) == 0 {
			n.handOver(r.group)
		}
		if stalled >= checks(stalledReplicaTimeouts) && index > 0 && r.isDispensable() { // an empty one would come back the same
			r.damaged.Store(&damage{group: r.group.Name(), what: fmt.Sprintf("it stopped following its log at index %d", index)})
			r.stop()
		}
	})
}

// isDispensable reports whether this replica is in the group, and all other voters are caught up. Otherwise its
// vote or its log may be needed, whatever its machine does.
func (r *replica) isDispensable() bool {
	leader, _, _ := r.node.leaderReport(r.shard)
	return slices.Contains(leader.Servers, r.self) && !slices.ContainsFunc(r.node.core.Load().placed[r.shard].Voters, func(id string) bool {
		theirs, _, _ := r.node.peers.group(id, r.group.Name())
		return id != r.self && !theirs.isFitVoter()
	})
}

// closeDamaged closes a replica that is to be replaced. Raft waits for an entry that is being applied, and if that
// never ends, only a restart helps.
func (r *replica) closeDamaged() error {
	hangs := time.AfterFunc(max(r.node.options.Raft.DiskStallMax, time.Minute), func() {
		r.node.options.Fatal(fmt.Errorf("shard %d: its replica hangs at index %d, and cannot be closed: start the node again", r.shard, r.machine.Index()))
	})
	defer hangs.Stop()
	return r.close()
}
