package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

// tryBootstrap asks the other founders who they are and, if this node is the first founder and
// none is in a cluster, creates the cluster.
//
// A cluster is created only while all its founders answer and have no data, and by the first of
// them alone. So a founder that comes back with an empty disk finds the others in a cluster, and
// cannot create a second one.
func (n *Node) tryBootstrap(ctx context.Context) {
	founders := n.options.Founders
	ids := make([]string, len(founders))
	hellos := make([]peers.Hello, len(founders))
	errs := make([]error, len(founders))
	var asking sync.WaitGroup
	for i, f := range founders {
		ids[i] = f.ID
		if f.ID != n.options.Self.ID {
			asking.Go(func() { hellos[i], errs[i] = n.peers.Identify(ctx, f.Peer) })
		}
	}
	asking.Wait()
	if why := n.waitsForFounders(hellos, errs); why != "" {
		n.setOutside(why)
		return
	}
	if len(founders) == 0 || founders[0].ID != n.options.Self.ID {
		n.setOutside("the first founder begins the cluster")
		return
	}
	now, agreed := n.clock.FirstTime(ids, n.options.BucketSeconds)
	if !agreed {
		n.setOutside("no majority of the founders' clocks agree: set them right, because the cluster's time begins with them")
		return
	}
	if err := n.bootstrap(ctx, hellos, now); err != nil {
		n.logger.Error("the cluster could not be created", "err", err)
	}
}

// waitsForFounders says why there cannot be a new cluster, by what its founders answered; "" if
// there can.
func (n *Node) waitsForFounders(hellos []peers.Hello, errs []error) (why string) {
	for i, h := range hellos {
		switch {
		case errs[i] != nil || h.Incarnation == "":
		case h.Incarnation == peers.NotLoaded:
			return fmt.Sprintf("node %s is in a cluster that it has not loaded yet", h.ID)
		case h.Known != "" && h.Known != n.dir.Instance:
			return fmt.Sprintf("refused: node %s is in a cluster that knows this node's id with another data directory. "+
				"Was the disk lost? Let %s leave the cluster (headcount leave --force), then join", h.ID, n.options.Self.ID)
		case h.Known == "":
			return fmt.Sprintf("node %s is in a cluster that does not know this node: start it with --join %s, or POST /cluster/join there", h.ID, h.Peer)
		default:
			return "it is admitted and waits for the cluster group's log"
		}
	}
	for i, f := range n.options.Founders {
		if err := errs[i]; err != nil {
			return fmt.Sprintf("a new cluster needs all its founders, and %s (%s) does not answer: %v", f.ID, f.Peer, fault.Brief(err))
		}
		if h := hellos[i]; f.ID != n.options.Self.ID && h.ID != f.ID {
			return fmt.Sprintf("at %s is node %s, not %s: correct the addresses", f.Peer, h.ID, f.ID)
		}
	}
	return ""
}

// bootstrapUnfinished reports whether this node created the cluster group, but ended before the
// cluster had its first document: then it goes on with that.
func (n *Node) bootstrapUnfinished() bool {
	return n.document.Applied().Birth == nil && n.group.IsLeader() && len(n.group.Voters()) == 1
}

// bootstrap creates the cluster group with this node alone and gives it its first document. The
// other founders join as any node does, first without a vote.
func (n *Node) bootstrap(ctx context.Context, hellos []peers.Hello, now int64) error {
	if err := n.group.Bootstrap(n.options.Self.ID); err != nil {
		return err
	}
	begin, err := n.firstDocument(hellos, now)
	if err != nil {
		return err
	}
	entry := cluster.Command{BeginLife: begin}.Encode()
	for n.document.Applied().Birth == nil {
		if _, err := n.group.Apply(ctx, entry); err != nil {
			n.logger.Debug("cluster not created yet", "err", err)
			wait.Pause(ctx, 100*time.Millisecond)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	n.logger.Info("cluster created", "incarnation", begin.Birth.Incarnation, "shards", begin.Birth.Shards, "founders", len(begin.Nodes))
	return nil
}

// firstDocument draws what makes this cluster different from any other, and lists its founders.
func (n *Node) firstDocument(hellos []peers.Hello, now int64) (*cluster.Begin, error) {
	var drawn [32]byte
	if _, err := rand.Read(drawn[:]); err != nil {
		return nil, err
	}
	b := &cluster.Begin{Settings: n.options.Settings, Birth: cluster.Birth{
		Incarnation: hex.EncodeToString(drawn[:16]), HashKey: drawn[16:],
		Shards: n.options.Shards, BucketSeconds: n.options.BucketSeconds, At: now,
	}}
	hellos[0] = peers.Hello{Instance: n.dir.Instance, Version: peers.Version, Zone: n.options.Zone} // this node is the first
	for i, f := range n.options.Founders {
		b.Birth.Founders = append(b.Birth.Founders, cluster.Founder{ID: f.ID, Instance: hellos[i].Instance})
		b.Nodes = append(b.Nodes, cluster.Node{
			ID: f.ID, Instance: hellos[i].Instance, HTTP: f.HTTP, Peer: f.Peer, Gossip: f.Gossip, State: cluster.Joining,
		})
	}
	b.Settings.Replicas = cmp.Or(b.Settings.Replicas, n.options.Replicas)
	if b.Settings.Replicas == 0 || slices.ContainsFunc(hellos, func(h peers.Hello) bool { return h.Version < peers.VersionPlacement }) {
		b.Settings.Growth = cluster.Growth{}
		return b, nil
	}
	for i, h := range hellos {
		b.Nodes[i].Zone = h.Zone
	}
	b.Voters = cluster.FirstVoters(b.Nodes, b.Birth.Shards, b.Settings.Replicas)
	return b, nil
}
