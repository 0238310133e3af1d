package node

import (
	"slices"

	"headcount/internal/finding"
)

// Ready reports whether clients should ask this node, and why not.
//
// They should unless another node may serve them better. So a shard that is down, which costs all nodes the same,
// is only one of [Node.Warnings], and a node that joins or leaves is ready unless enough others are.
// To become ready takes more than to stay so: the node's own replicas must have
// caught up, and vote. [Node.Weaknesses] answers the stricter question whether a node may be stopped.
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

// Warnings say what an operator should look at although this node may be ready.
func (n *Node) Warnings() []string {
	_, warnings := n.health.Assess()
	if s := n.document.Newest(); s.Birth != nil {
		warnings = append(warnings, n.clock.Problems(s).Warnings...)
	}
	return append(warnings, finding.Texts(n.peers.DetourFindings())...)
}

// Weaknesses say why the cluster is not at full strength, by this node's knowledge. Without any, every node is
// ready or merely drained, nothing moves or splits, and every replica votes and has caught up: a rollout may stop the next node.
func (n *Node) Weaknesses() []string { return n.health.Weaknesses() }

// Dismiss hides the findings of a code that are about lost or refused data: those that concern one node, or all if node
// is "". Each comes back if its cause occurs again. Repeating it is safe. The error is a *Refused, a *NotApplied or an
// *Unknown.
func (n *Node) Dismiss(code, node string) error { return n.health.Dismiss(n.ctx, code, node) }
