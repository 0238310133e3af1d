package node

import (
	"fmt"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/node/internal/groups"
	"headcount/node/internal/life"
	"headcount/node/internal/members"
	"headcount/node/internal/replica"
)

const (
	// leaderlessMax is how long a change of leader goes unnoticed. Writes wait longer than that.
	leaderlessMax = time.Second
	// loadingMax is how long a node that is not ready waits for a shard whose nodes run, and may be loading it.
	loadingMax = 30 * time.Second
)

// Ready reports whether clients should ask this node, and why not.
//
// They should unless another node may serve them better. So a shard that is down, which costs all nodes the same,
// is only one of [Node.Warnings]. To become ready takes more than to stay so: the node's own replicas must have
// caught up, and vote. [Node.Weaknesses] answers the stricter question whether a node may be stopped.
func (n *Node) Ready() (ready bool, reasons []string) {
	reasons, _ = n.assess()
	return len(reasons) == 0, reasons
}

// Warnings say what an operator should look at although this node may be ready.
func (n *Node) Warnings() []string {
	_, warnings := n.assess()
	if s := n.document.Newest(); s.Birth != nil {
		warnings = append(warnings, n.clock.Problems(s).Warnings...)
	}
	return append(warnings, finding.Texts(n.peers.DetourFindings())...)
}

// assess says why this node is not ready, and what else is wrong with its shards.
func (n *Node) assess() (reasons, warnings []string) {
	if s := n.life.State(); s.Phase == life.Healing {
		return []string{s.Reason()}, nil
	}
	c := n.core.Load()
	if c == nil {
		return []string{"not in a cluster yet: " + n.life.State().Reason()}, nil
	}
	missing := n.peers.Missing(c.document.NodeIDs())
	view := readinessView{wasReady: n.wasReady.Load(), hasServed: n.hasServed.Load(), inMinority: 2*len(missing) > len(c.document.Nodes)}
	for _, s := range c.established() {
		view.shards = append(view.shards, s.view(c.placed[s.number], missing))
	}
	reasons, warnings = view.judge()
	if nodes := len(c.document.Nodes); view.inMinority && len(reasons) > 0 {
		reasons = append(reasons, fmt.Sprintf("this node hears only %d of %d nodes, itself included, and may be cut off", nodes-len(missing), nodes))
	}
	reasons = append(n.ownReasons(), reasons...)
	if len(reasons) == 0 && !slices.Contains(n.groups.Cluster().Voters(), n.options.Self.ID) {
		reasons = append(reasons, "this node has no vote yet in group "+groups.ClusterName)
	}
	if err := n.behind(); err != nil && len(reasons)+len(warnings) == 0 {
		reasons = append(reasons, err.Error())
	}
	n.wasReady.Store(len(reasons) == 0)
	n.hasServed.Store(len(reasons) == 0 || view.hasServed && c.damaged() == nil)
	return reasons, warnings
}

// ownReasons are those that concern no shard.
func (n *Node) ownReasons() (reasons []string) {
	document := n.document.Newest()
	switch self, known := document.Nodes[n.options.Self.ID]; {
	case !known || n.life.State().Phase == life.Removed:
		reasons = append(reasons, "this node has left the cluster")
	case self.State == cluster.Leaving:
		reasons = append(reasons, "this node is leaving the cluster")
	case self.State == cluster.Joining && document.IsPlaced() && !slices.Contains(document.Birth.Founders, cluster.Founder{ID: self.ID, Instance: self.Instance}):
		reasons = append(reasons, "this node is joining, and does not have its shards yet")
	}
	if problems := n.clock.Problems(document); problems.Unready != "" {
		reasons = append(reasons, problems.Unready)
	}
	return reasons
}

// readinessView is what a node knows of its shards at one moment.
type readinessView struct {
	wasReady   bool // when it was last assessed
	hasServed  bool // it has been ready since it started, and since its last damage
	inMinority bool // the nodes that it does not hear may be a working cluster
	shards     []shardView
}

// shardView is that of one shard. Its texts complete "shard 0 …", and are empty if all is well.
type shardView struct {
	wrong      string // why this node's counts may be wrong
	unfit      string // why the group cannot count on this node's replica
	stale      bool   // this node's counts are older than [replica.AgeMax], or it has none
	led        bool   // see [shardHealth.isLed]
	leaderless bool   // for more than leaderlessMax
	down       bool   // for so long that it is not worth waiting for
}

func (s *shard) view(placed cluster.Shard, missing []string) shardView {
	v := shardView{
		stale: s.age() > replica.AgeMax || s.unanswered.Load() || !s.node.caughtUp.Load() && s.counts() == nil,
		led:   s.health.isLed(),
		down:  s.health.unledFor() > loadingMax || s.health.isDown() && members.LostMajority(int(s.number), placed, missing) != "",
	}
	v.leaderless = v.stale && s.health.leaderlessFor() > leaderlessMax
	switch r := s.replica.Load(); {
	case r != nil && r.Damage() != nil:
		v.wrong = r.Damage().String()
	case !placed.StaysOn(s.node.options.Self.ID):
	case r != nil && r.CheckUndisputed() != nil:
		v.wrong = replica.DisputedReason
	case r == nil || !r.Serves():
		v.unfit = "is catching up on this node"
	case !slices.Contains(r.Group.Voters(), r.Self):
		v.unfit = "has no vote yet on this node"
	default:
		leader, _ := r.Group.Leader()
		v.leaderless = v.leaderless || leader == "" && r.Group.SinceLeaderLost() > leaderlessMax
	}
	return v
}

// judge divides what is wrong into reasons to ask another node, and warnings.
func (v readinessView) judge() (reasons, warnings []string) {
	isUseful := !v.inMinority && slices.ContainsFunc(v.shards, func(s shardView) bool { return !s.leaderless })
	for number, s := range v.shards {
		var problem string
		var tolerated bool
		switch {
		case s.wrong != "":
			problem = s.wrong
		case s.stale && s.led:
			problem = "is catching up on this node"
		case s.leaderless:
			problem, tolerated = "has no leader: it takes no writes, and its counts stand still", isUseful && (v.wasReady || s.down)
		case s.stale:
			problem, tolerated = "has old counts on this node: it or its leader is catching up", isUseful && (v.wasReady || s.down)
		case s.unfit != "":
			problem, tolerated = s.unfit, v.hasServed
		default:
			continue
		}
		if text := fmt.Sprintf("shard %d %s", number, problem); tolerated {
			warnings = append(warnings, text)
		} else {
			reasons = append(reasons, text)
		}
	}
	return reasons, warnings
}
