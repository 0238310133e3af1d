package node

import (
	"slices"

	"headcount/internal/finding"
)

// Ready reports whether clients should use this node, and if not, the reasons.
//
// A node is ready unless another node may serve clients better. So a shard that is down, which affects all nodes alike, is
// only one of [Node.Warnings], and a node that joins or leaves is ready unless enough others are. To become ready takes more
// than to stay so: the node's own replicas must have caught up, and vote. [Node.Weaknesses] answers the stricter question
// whether a node may be stopped.
func (n *Node) Ready() (ready bool, reasons []string) {
	reasons, _ = n.health.AssessService()
	if why := n.health.Transition(); why != "" && (len(reasons) > 0 || n.handover.OthersSuffice()) {
		reasons = slices.Insert(reasons, 0, why)
	}
	if why := n.handover.Unready(); why != "" {
		reasons = append(reasons, why)
	}
	return len(reasons) == 0, reasons
}

// Warnings returns the problems that an operator should look at, even though this node may be ready.
func (n *Node) Warnings() []string {
	_, warnings := n.health.Assess()
	if s := n.document.Newest(); s.Birth != nil {
		warnings = append(warnings, n.clock.Problems(s).Warnings...)
	}
	return append(warnings, finding.Texts(n.peers.DetourFindings())...)
}

// Weaknesses returns the reasons why the cluster is not at full strength, as far as this node knows. If there are none,
// every node is ready or merely drained, nothing moves or splits, and every replica votes and has caught up: a rollout may
// stop the next node.
func (n *Node) Weaknesses() []string { return n.health.Weaknesses() }

// Dismiss hides the lasting findings with the given code, such as findings about lost or refused data. It hides the findings
// about one node, or about all nodes if node is "". A finding comes back if its cause occurs again. Repeating the call is
// safe. The error is a *Refused, a *NotApplied or an *Unknown.
func (n *Node) Dismiss(code, node string) error { return n.health.Dismiss(n.ctx, code, node) }
