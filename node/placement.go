package node

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

var errNotPlaced = &Refused{Reason: "every node of this cluster holds every shard, and nothing was changed: set cluster.replicas first. " +
	"The split_at and replace_after of cluster.yml take effect with it"}

func (n *Node) isPlaced() bool { return n.document.Newest().IsPlaced() }

// place takes the next steps towards where the shards should be. This node leads the cluster group. heard has when
// it last heard each node, or began to listen for it.
func (n *Node) place(ctx context.Context, heard map[string]time.Time) {
	n.markSilent(ctx, heard)
	load, known := n.load()
	if !known {
		return
	}
	n.splitAsAsked(ctx, load)
	for _, m := range cluster.Plan(n.document.Applied(), load) {
		n.try(ctx, cluster.Command{Move: &m}, "a shard is to move", "move", m)
		failpoint.Reach(failpoint.MovePlanned, n.group.Name())
	}
	s := n.document.Applied()
	_, splitting := s.Splitting() // then more may come
	for id, node := range s.Nodes {
		free, up := load.Free[id]
		receives, holds := false, false
		for number, shard := range s.Shards {
			needsIt := len(shard.Voters) < s.Settings.Replicas && !shard.IsOn(id) && load.Bytes[number] <= free
			receives, holds = receives || needsIt || slices.Contains(shard.Arriving, id), holds || shard.IsOn(id)
		}
		n.advanceNode(ctx, node, up && !receives && !splitting, !holds)
	}
}

func (n *Node) markSilent(ctx context.Context, heard map[string]time.Time) {
	s := n.document.Applied()
	after := time.Duration(s.Settings.ReplaceAfterSeconds) * time.Second
	maps.DeleteFunc(heard, func(id string, _ time.Time) bool { return s.Nodes[id].ID == "" })
	for id, node := range s.Nodes {
		alive := n.peers.Alive(id)
		if alive || heard[id].IsZero() {
			heard[id] = time.Now()
		}
		switch {
		case node.Silent && alive:
			n.try(ctx, cluster.Command{MarkHeard: id}, "a silent node is back", "heard", id)
		case !node.Silent && after > 0 && time.Since(heard[id]) > after:
			n.try(ctx, cluster.Command{MarkSilent: id}, "a node is silent: others get its replicas if they have room", "silent", id)
		}
	}
}

// load returns what [cluster.Plan] needs. It is not known while a node's zone is on its way into the document.
func (n *Node) load() (load cluster.Load, known bool) {
	c := n.core.Load()
	if c == nil {
		return load, false
	}
	load = cluster.Load{Free: make(map[string]int64), Bytes: c.usedBytes(), Leaderless: make(map[int]bool)}
	for number, s := range c.shards {
		load.Leaderless[number] = s.age() > peers.ReportFreshFor
	}
	limits := map[string]int64{n.options.Self.ID: n.options.MemoryLimit}
	known = c.document.Nodes[n.options.Self.ID].Zone == n.options.Zone
	for id, node := range c.document.Nodes {
		if r, heard := n.peers.Latest(id); heard && r.Groups[n.group.Name()].Applied > 0 {
			limits[id], known = r.MemoryLimit, known && r.Zone == node.Zone
		}
	}
	for id, limit := range limits {
		if load.Free[id] = math.MaxInt64; limit > 0 {
			used, shards := c.usedBy(id, load.Bytes)
			load.Free[id] = n.options.budgetFor(limit, shards+1) - used
		}
	}
	return load, known
}

// checkWayOut refuses that a node leaves whose replicas could not move: leaving cannot be taken back.
func (n *Node) checkWayOut(s *cluster.State, id string, silent []string) error {
	for number, shard := range s.Shards {
		if why := lostMajority(number, shard, silent); why != "" && shard.IsOn(id) && !shard.IsMoving() {
			return &Refused{Reason: why}
		}
	}
	load, _ := n.load()
	if shard, stranded := cluster.Stranded(s, load, id); stranded && !slices.Contains(silent, id) {
		return fault.Refusedf("no other node that answers has room for shard %d: start or add one first, or lower cluster.replicas", shard)
	}
	return nil
}

// keepServers keeps the group's configuration, and its leader, as the document says, and tells the cluster when a
// move is over. This node leads the shard.
func (r *replica) keepServers(ctx context.Context) {
	n, synced := r.node, false
	servers := n.newReconciler(r.group, r.logger)
	wait.Every(ctx, reconcileEvery, func() {
		c := n.core.Load()
		placed := c.placed[r.shard]
		servers.want, servers.arriving, servers.preferred = placed.Voters, placed.Arriving, placed.Voters[0]
		servers.revision, servers.keepsCount = placed.Revision, c.document.IsPlaced()
		switch done := servers.isDone(); {
		case placed.New || done && placed.IsMoving() && c.document.IsPlaced() && servers.successorsFollow():
			if err := r.settle(ctx, placed); err != nil && ctx.Err() == nil {
				r.logger.Warn("the cluster has not noted where the shard is yet", "err", err)
			}
		case !done && !synced: // by an old document, it would undo what earlier leaders have done
			synced = n.syncDocument(ctx) == nil
		default:
			servers.reconcile(ctx)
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
	return r.node.propose(ctx, cluster.Command{Settled: &cluster.Settled{Shard: int(r.shard), Revision: placed.Revision, Fence: cluster.Fence(fence)}})
}

// zoneToTell returns a zone if the document may have it: older programs refuse one that does.
func (n *Node) zoneToTell(zone string) string {
	if n.isPlaced() {
		return zone
	}
	return ""
}
