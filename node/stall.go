package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
)

// lagMax is the age at which a replica stops answering. It leaves a mirror time to take over before the node is unready.
const lagMax = ageMax - 3*peers.ReportEvery

// After how many heartbeat timeouts in which it applied nothing of what is committed a replica gives up its
// leadership, and its data. One that is inside a split cannot be closed, and may only be slow: it has longer,
// counted from when another replica has finished.
const (
	stalledLeaderTimeouts  = 5
	stalledReplicaTimeouts = 30
	stalledSplitTimeouts   = 600
)

// activity is what one check finds a replica doing.
type activity struct {
	lacks     bool // something that is committed
	advances  bool // it has applied an entry since the last check, or installs a snapshot
	splits    bool
	overtaken bool // another voter has applied more. A split may take long, but not only here
}

// remedy is what a replica does about a stall.
type remedy int

const (
	noRemedy      remedy = iota
	resign               // if it leads. It takes no writes anyway, so repeated attempts need no backoff
	replaceMyself        // if the others can do without it
	endProcess
)

// stall counts the checks in a row that have found a replica stalled. Checks are counted, and not time: a process
// that was paused has not stalled.
type stall struct {
	checksIn func(timeouts int) int
	checks   int
}

func (s *stall) note(a activity) remedy {
	if !a.lacks || a.advances || a.splits && !a.overtaken {
		s.checks = 0
		return noRemedy
	}
	switch s.checks++; {
	case a.splits && s.checks == s.checksIn(stalledSplitTimeouts):
		return endProcess
	case s.checks%s.checksIn(stalledLeaderTimeouts) == 0:
		return resign
	case !a.splits && s.checks >= s.checksIn(stalledReplicaTimeouts):
		return replaceMyself
	}
	return noRemedy
}

// watchProgress acts when this replica does not follow its log, until it stops:
//
//	older than lagMax, under a leader that is not    it stops answering, and a mirror does
//	it was elected while it replays its log          it hands the leadership to a voter that has finished
//	it leads, and applies nothing                    it hands the leadership over
//	it applies nothing for long                      it counts as damaged, and is replaced
//	it does not finish a split that others have      the process ends
func (r *replica) watchProgress() {
	s := r.node.core.Load().shards[r.shard]
	applied, stalled := r.machine.Index(), stall{checksIn: r.node.checksIn}
	wait.Every(r.ctx, peers.ReportEvery, func() {
		at, lacks := r.asOf()
		if lacks = lacks && s.health.isLed(); lacks && time.Since(at) > lagMax && r.answers.Load() {
			r.stopAnswering(s, at)
		}
		r.yieldWhileReplaying()
		index := r.machine.Index()
		found := activity{
			lacks: lacks || r.lastCommand() > index, advances: index > applied || r.group.Installing() > index,
			splits: r.halving.Load(), overtaken: r.voterWith(index+1) != "",
		}
		applied = index
		switch stalled.note(found) {
		case resign:
			groups.HandOver(r.node.ctx, r.group)
		case replaceMyself:
			if r.isDispensable() {
				r.damaged.Store(&groups.Damage{Group: r.group.Name(), What: fmt.Sprintf("it stopped following its log at index %d", index)})
				r.stop()
			}
		case endProcess:
			r.endHanging()
		}
	})
}

// stopAnswering leaves reads to the mirror. The replica has every write from before asOf.
func (r *replica) stopAnswering(s *shard, asOf time.Time) {
	if s.mirror.tally.Load() == nil {
		s.mirror.asOf.Store(int64(asOf.Sub(r.node.started)))
	}
	r.answers.Store(false)
	r.logger.Warn("the replica is behind its leader, and answers no reads until it has caught up", "index", r.machine.Index())
	r.node.renewCore() // for the mirror
}

// yieldWhileReplaying keeps a long replay from holding up the shard's writes. Elections compare logs, not what is
// applied, so a replica may win just after a restart; and it takes no writes before it has applied everything.
func (r *replica) yieldWhileReplaying() {
	if !r.group.IsLeader() || r.settled.Load() != 0 || r.group.LeaderFor() < r.node.options.Raft.HeartbeatTimeout {
		return
	}
	last := r.lastCommand()
	if id := r.voterWith(last); id != "" && r.machine.Index() < last {
		ctx, cancel := context.WithTimeout(r.ctx, groups.HandOverTimeout)
		defer cancel()
		r.logger.Info("the replica is still applying its log, and hands the leadership over", "to", id, "err", r.group.TransferLeadership(ctx, id))
	}
}

// checksIn returns how many checks take so many heartbeat timeouts.
func (n *Node) checksIn(timeouts int) int {
	return max(int(time.Duration(timeouts)*n.options.Raft.HeartbeatTimeout/peers.ReportEvery), timeouts)
}

// voterWith returns another voter that has applied an entry, "" if none has said so.
func (r *replica) voterWith(index uint64) string {
	for _, id := range r.voters() {
		if theirs, _, _ := r.node.peers.Group(id, r.group.Name()); theirs.Replica != nil && theirs.Replica.Index >= index {
			return id
		}
	}
	return ""
}

// isDispensable reports whether this replica is in the group, and the other voters are a majority that has
// caught up. Otherwise its vote or its log may be needed, whatever its machine does.
func (r *replica) isDispensable() bool {
	voters := r.node.core.Load().placed[r.shard].Voters
	if len(voters) < 3 || r.node.peers.LowestVersion() < peers.VersionHealing || r.machine.Index() == 0 { // an empty one would come back the same
		return false
	}
	leader, _, _ := r.node.leaderReport(r.shard)
	return slices.Contains(leader.Servers, r.self) && !slices.ContainsFunc(voters, func(id string) bool {
		theirs, _, _ := r.node.peers.Group(id, r.group.Name())
		return id != r.self && !theirs.IsFitVoter()
	})
}

// watchLock ends the process if the machine stays locked, which is a bug. The node's reports and counts wait for
// that lock too, so it could neither serve its other shards nor replace this replica.
func (r *replica) watchLock() {
	var waited atomic.Int64 // checks
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() {
		wait.Every(r.ctx, peers.ReportEvery, func() {
			r.machine.Shape()
			waited.Store(0)
		})
	})
	wait.Every(r.ctx, peers.ReportEvery, func() {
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
