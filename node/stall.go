package node

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// lagMax is the age at which a replica stops answering. It leaves a mirror time to take over before the node is unready.
const lagMax = ageMax - 3*reportEvery

// After how many heartbeat timeouts in which it applied nothing of what is committed a replica gives up its
// leadership, and its data.
const (
	stalledLeaderTimeouts  = 5
	stalledReplicaTimeouts = 30
)

// watchProgress acts when this replica does not follow its log, until it stops:
//
//	older than lagMax, under a leader that is not    it stops answering, and a mirror does
//	it leads, and applies nothing                    it hands the leadership over
//	it applies nothing for long                      it counts as damaged, and is replaced
//
// Checks are counted, and not time: a process that was paused has not stalled.
func (r *replica) watchProgress() {
	n, s := r.node, r.node.core.Load().shards[r.shard]
	applied, stalled := r.machine.Index(), 0
	every(r.ctx, reportEvery, func() {
		at, lacks := r.asOf()
		if lacks && time.Since(at) > lagMax && s.health.isLed() && r.answers.Load() {
			if s.mirror.tally.Load() == nil {
				s.mirror.asOf.Store(int64(at.Sub(n.started)))
			}
			r.answers.Store(false)
			r.logger.Warn("the replica is behind its leader, and answers no reads until it has caught up", "index", r.machine.Index())
			n.renewCore() // for the mirror
		}
		index := r.machine.Index()
		isBusy := index > applied || r.halving.Load() && !r.isOvertaken() || r.group.Installing() > index
		isOwed := r.lastCommand() > index || lacks && s.health.isLed()
		if applied = index; isBusy || !isOwed {
			stalled = 0
			return
		}
		if stalled++; stalled%n.checksIn(stalledLeaderTimeouts) == 0 {
			n.handOver(r.group)
		}
		if stalled >= n.checksIn(stalledReplicaTimeouts) && !r.halving.Load() && r.isDispensable() {
			r.damaged.Store(&damage{group: r.group.Name(), what: fmt.Sprintf("it stopped following its log at index %d", index)})
			r.stop()
		}
	})
}

// checksIn returns how many checks take so many heartbeat timeouts.
func (n *Node) checksIn(timeouts int) int {
	return max(int(time.Duration(timeouts)*n.options.Raft.HeartbeatTimeout/reportEvery), timeouts)
}

// isOvertaken reports whether another voter has applied more. A split may take long, but not only here.
func (r *replica) isOvertaken() bool {
	return slices.ContainsFunc(r.voters(), func(id string) bool {
		theirs, _, _ := r.node.peers.group(id, r.group.Name())
		return theirs.Replica != nil && theirs.Replica.Index > r.machine.Index()
	})
}

// isDispensable reports whether this replica is in the group, and the other voters are a majority that has
// caught up. Otherwise its vote or its log may be needed, whatever its machine does.
func (r *replica) isDispensable() bool {
	voters := r.node.core.Load().placed[r.shard].Voters
	if len(voters) < 3 || r.node.lowestVersion() < versionHealing || r.machine.Index() == 0 { // an empty one would come back the same
		return false
	}
	leader, _, _ := r.node.leaderReport(r.shard)
	return slices.Contains(leader.Servers, r.self) && !slices.ContainsFunc(voters, func(id string) bool {
		theirs, _, _ := r.node.peers.group(id, r.group.Name())
		return id != r.self && !theirs.isFitVoter()
	})
}

// watchLock ends the process if the machine stays locked, which is a bug. The node's reports and counts wait for
// that lock too, so it could neither serve its other shards nor replace this replica.
func (r *replica) watchLock() {
	var waited atomic.Int64 // checks
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() {
		every(r.ctx, reportEvery, func() {
			r.machine.Shape()
			waited.Store(0)
		})
	})
	every(r.ctx, reportEvery, func() {
		if waited.Add(1) == int64(r.node.checksIn(stalledReplicaTimeouts)) {
			r.endHanging()
		}
	})
}

func (r *replica) endHanging() {
	r.node.options.Fatal(fmt.Errorf("shard %d: its replica hangs at index %d, and cannot be closed: start the node again", r.shard, r.machine.Index()))
}

// closeDamaged closes a replica that is to be replaced. Raft waits for an entry that is being applied, and if that
// never ends, only a restart helps.
func (r *replica) closeDamaged() error {
	hangs := time.AfterFunc(max(r.node.options.Raft.DiskStallMax, time.Minute), r.endHanging)
	defer hangs.Stop()
	return r.close()
}
