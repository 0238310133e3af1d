package topology

import (
	"context"
	"slices"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// upgrade brings the document of an earlier release up to date, and then returns. The files of a node cannot be migrated
// when they are opened, because the document is replicated: so this goes through the log like any other change.
func (tp *Topology) upgrade(ctx context.Context) {
	var logged string
	for ; ctx.Err() == nil; wait.Pause(ctx, peers.ReportEvery) {
		s := tp.Document.Newest()
		var err error
		switch {
		case s.Birth == nil:
		case tp.Peers.InForce(peers.VersionMin) && !s.IsPlaced():
			err = tp.adoptPlacement(ctx)
		case tp.Peers.InForce(peers.Version) && s.IsPlaced():
			return
		case len(tp.Peers.Lacking(peers.Version)) == 0:
			err = tp.Propose(ctx, cluster.Command{Upgraded: peers.Version})
		case !tp.Peers.InForce(peers.VersionMin) && tp.group().IsLeader():
			err = tp.yieldToServingNodes(ctx, s)
		}
		if err != nil {
			tp.Logger.Debug("the cluster's document is not upgraded yet", "err", err)
		}
		if why := tp.Peers.UpgradeWait(); why != "" && why != logged {
			tp.Logger.Info("this node does not open its shards yet", "reason", why)
			logged = why
		}
	}
}

// yieldToServingNodes hands the cluster group to a node that has its shards open, if there is one. Nodes of the last release
// serve while an older node holds the cluster's version down. They need a leader that works, also to remove that node.
func (tp *Topology) yieldToServingNodes(ctx context.Context, s *cluster.State) error {
	serving := slices.DeleteFunc(s.NodeIDs(), func(id string) bool {
		r, heard := tp.Peers.Latest(id)
		return !heard || len(r.Groups) <= 1 // every node has the cluster group
	})
	if len(serving) == 0 {
		return nil
	}
	return tp.group().TransferLeadershipToAny(ctx, serving)
}

// adoptPlacement gives a cluster that release 0.1.0 has created a placement, in which every replica stays where it is.
func (tp *Topology) adoptPlacement(ctx context.Context) error {
	if err := tp.Sync(ctx); err != nil { // while this node was down, an operator may have chosen another number
		return err
	}
	s := tp.Document.Newest()
	if s.IsPlaced() {
		return nil
	}
	change := cluster.Setting{Key: "cluster.replicas"}
	change.In.Replicas = s.UnplacedReplicas(tp.First.Replicas)
	return tp.Set(ctx, change)
}
