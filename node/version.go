package node

import (
	"slices"

	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// allHaveVersion3 returns a *NotApplied unless every node understands what came with version 3.
// Once any of it was applied, older programs cannot come back.
func (n *Node) allHaveVersion3() error {
	if n.usesVersion3() {
		return nil
	}
	return n.peers.AllHave(peers.VersionLists)
}

func (n *Node) usesVersion3() bool {
	c, s := n.core.Load(), n.document.Newest()
	return s.IsPlaced() || s.FromFile != nil || len(s.Replaced) > 0 ||
		c != nil && slices.ContainsFunc(c.replicas(), func(r *replica.Replica) bool { return r.Machine.HasListOps() })
}
