package node

import (
	"context"
	"slices"

	"headcount/cluster"
	"headcount/internal/wait"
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
	c, s := n.shards.Core(), n.document.Newest()
	return s.IsPlaced() || s.FromFile != nil || len(s.Replaced) > 0 ||
		c != nil && slices.ContainsFunc(c.Replicas(), func(r *replica.Replica) bool { return r.Machine.HasListOps() })
}

// announceVersion raises [cluster.State.Version] as soon as all nodes have this one.
func (n *Node) announceVersion(ctx context.Context) {
	for ; ctx.Err() == nil && !n.options.keepsWayBack && n.document.Newest().Version < peers.Version; wait.Pause(ctx, peers.ReportEvery) {
		if n.document.Newest().Birth != nil && n.peers.AllHave(peers.Version) == nil {
			if err := n.topology.Propose(ctx, cluster.Command{Upgraded: peers.Version}); err != nil {
				n.logger.Debug("the upgrade is not in the document yet", "err", err)
			}
		}
	}
}
