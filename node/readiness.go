package node

import (
	"fmt"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/raftgroup"
)

// contactMax is how long a follower may go without hearing from its leader before
// its node is not ready: its counts would be that old.
const contactMax = 5 * time.Second

// leaderlessMax is how long a shard may be without a leader before its nodes are not ready. Writes
// wait longer than that, and the other nodes have no leader either.
const leaderlessMax = time.Second

// Ready reports whether this node can serve reads and writes, and why not.
func (n *Node) Ready() (ready bool, reasons []string) {
	if d := n.damaged.Load(); d != nil {
		return false, []string{fmt.Sprintf("the cluster group %v", d)}
	}
	c := n.core.Load()
	if c == nil {
		return false, []string{"not in a cluster yet: " + n.whyNot()}
	}
	switch state, known := n.cluster.State().Nodes[n.options.Self.ID]; {
	case !known || n.removed.Load():
		reasons = append(reasons, "this node has left the cluster")
	case state.State == cluster.Leaving:
		reasons = append(reasons, "this node is leaving the cluster")
	case state.State == cluster.Joining && c.document.IsPlaced() && !slices.Contains(c.document.Birth.Founders, cluster.Founder{ID: state.ID, Instance: state.Instance}):
		reasons = append(reasons, "this node is joining, and does not have its shards yet")
	}
	if problems := n.clock.problems(n.cluster.State()); problems.unready != "" {
		reasons = append(reasons, problems.unready)
	}
	voting := []*raftgroup.Group{n.group}
	for _, s := range c.established() {
		why, stays := "", c.placed[s.number].StaysOn(n.options.Self.ID)
		switch r := s.replica.Load(); {
		case r != nil && (stays || r.damaged.Load() != nil):
			why, voting = r.unready(), append(voting, r.group)
		case stays:
			why = "is catching up"
		case s.silence() > contactMax || s.mirror.tooOld.Load():
			why = "has not heard from its leader lately"
		}
		if why != "" {
			reasons = append(reasons, fmt.Sprintf("shard %d %s", s.number, why))
		}
	}
	// Operators take the next node down when this one is ready, so the majority must be able to count on it.
	for _, g := range voting {
		if len(reasons) == 0 && !slices.Contains(g.Voters(), n.options.Self.ID) {
			reasons = append(reasons, "this node has no vote yet in group "+g.Name())
		}
	}
	if err := n.behind(); err != nil && len(reasons) == 0 {
		reasons = append(reasons, err.Error())
	}
	return len(reasons) == 0, reasons
}

// Warnings say what an operator should look at although this node may be ready: the clocks.
func (n *Node) Warnings() []string {
	if s := n.cluster.State(); s.Birth != nil {
		return n.clock.problems(s).warnings
	}
	return nil
}

// unready says why this replica cannot serve, "" if it can.
func (r *replica) unready() string {
	if d := r.damaged.Load(); d != nil {
		return d.String()
	}
	if r.disputed.Load() {
		return disputedReason
	}
	leader, _ := r.group.Leader()
	switch {
	case leader == "" || leader == r.self && r.settled.Load() == 0:
		if r.caughtUp.Load() && r.group.SinceLeaderLost() < leaderlessMax { // checked last: the loss is noted before settled is reset
			return ""
		}
		r.caughtUp.Store(false) // once there is a leader again, it has to catch up
		return "has no leader that has settled"
	case leader != r.self && time.Since(r.group.LastContact()) > contactMax:
		r.caughtUp.Store(false)
		return "has not heard from its leader lately"
	}
	if !r.hasCaughtUp() {
		return "is catching up"
	}
	return ""
}

func (r *replica) serves() bool { return r.answers.Load() || r.hasCaughtUp() }

// hasCaughtUp reports whether this replica has applied what its leader had, at some moment since it
// was opened or last lost contact.
func (r *replica) hasCaughtUp() bool {
	if r.caughtUp.Load() {
		return true
	}
	leader, _ := r.group.Leader()
	if leader == "" || leader == r.self && r.settled.Load() == 0 || !r.hasWhatLeaderHad(leader) {
		return false
	}
	r.caughtUp.Store(true)
	r.answers.Store(true)
	return true
}

// hasWhatLeaderHad reports whether this machine has reached the index that the leader's had when it
// last reported. Raft's commit index would not do: after a start it is too low until the leader
// has sent a newer one.
func (r *replica) hasWhatLeaderHad(leader string) bool {
	if leader == r.self {
		return true // and has settled
	}
	report, ok := r.node.peers.latest(leader)
	theirs := report.Groups[r.group.Name()]
	return ok && theirs.Role == raftgroup.Leader && theirs.Settled && theirs.Replica != nil && r.machine.Index() >= theirs.Replica.Index
}
