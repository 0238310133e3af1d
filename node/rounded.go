package node

import (
	"context"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// BucketSeconds returns the width of the cluster's buckets, 0 until the cluster is created.
func (n *Node) BucketSeconds() int64 {
	if birth := n.document.Newest().Birth; birth != nil {
		return birth.BucketSeconds
	}
	return 0
}

// announceRounding sets [cluster.State.RoundsExpiries] if this node rounds, as soon as the cluster copies to PostgreSQL
// and all nodes understand it. From then on no older program joins, and a node that is down makes no difference.
func (n *Node) announceRounding(ctx context.Context) {
	for n.options.RoundsExpiries && ctx.Err() == nil {
		state := n.document.Newest()
		if state.RoundsExpiries {
			return
		}
		if state.Settings.OutboxBytesMax > 0 && n.peers.AllHave(peers.VersionRounding) == nil {
			if err := n.members.Propose(ctx, cluster.Command{RoundExpiries: true}); err != nil {
				n.logger.Debug("repeated writes still go to PostgreSQL", "err", err)
			}
		}
		wait.Pause(ctx, peers.ReportEvery/2)
	}
}
