package node

import (
	"context"

	"headcount/cluster"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/reconcile"
)

// keepServers keeps the group's configuration, and its leader, as the document says, and tells the cluster when a
// move is over. This node leads the shard.
func (r *replica) keepServers(ctx context.Context) {
	n, synced := r.node, false
	servers := reconcile.New(r.group, r.self, n.peers, r.logger)
	wait.Every(ctx, reconcile.Every, func() {
		document := n.document.Stored()
		placed, view := document.Shard(int(r.shard)), servers.View()
		want := reconcile.Want{Voters: placed.Voters, Arriving: placed.Arriving, Preferred: placed.Voters[0], Revision: placed.Revision, KeepsCount: document.IsPlaced()}
		switch done := view.IsDone(want); {
		case placed.New || done && placed.IsMoving() && document.IsPlaced() && view.SuccessorsFollow(want):
			if err := r.settle(ctx, placed); err != nil && ctx.Err() == nil {
				r.logger.Warn("the cluster has not noted where the shard is yet", "err", err)
			}
		case !done && !synced: // by an old document, it would undo what earlier leaders have done
			synced = n.syncDocument(ctx) == nil
		default:
			servers.Step(ctx, want)
		}
	})
}

// settle tells the cluster that the group is as a revision has asked. That the fence is committed also shows that
// no other leader has changed it since.
func (r *replica) settle(ctx context.Context, placed cluster.Shard) error {
	fenced := failpoint.MoveFenced
	if placed.New {
		fenced = failpoint.SplitFenced
		failpoint.Reach(failpoint.SplitElected, r.group.Name())
	}
	fence, err := r.group.CommitFence(ctx)
	if err != nil {
		return err
	}
	failpoint.Reach(fenced, r.group.Name())
	return r.node.members.Propose(ctx, cluster.Command{Settled: &cluster.Settled{Shard: int(r.shard), Revision: placed.Revision, Fence: cluster.Fence(fence)}})
}
