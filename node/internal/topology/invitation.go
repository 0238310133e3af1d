package topology

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/internal/wait"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
)

// invited lists the nodes of cluster.yml that have not joined since this one was restored or recovered.
func (tp *Topology) invited() []peers.Addresses {
	return slices.DeleteFunc(slices.Clone(tp.Founders), func(f peers.Addresses) bool { return !tp.Dir.Invites(f.ID) })
}

// CheckRivals fails if an invited node is in another cluster that was restored or recovered from the same cluster as this
// node's. Both clusters would take writes, and only an operator knows which one is wanted.
func (tp *Topology) CheckRivals(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, peers.HelloTimeout)
	defer cancel()
	mine := tp.Peers.Ancestry()
	isMine := func(incarnation string) bool {
		return incarnation == mine.Heir || slices.Contains(mine.Ancestors, incarnation)
	}
	var asking errgroup.Group
	for _, f := range tp.invited() {
		asking.Go(func() error {
			h, err := tp.Peers.Greet(ctx, f.Peer)
			if err != nil || isMine(h.Heir) || !slices.ContainsFunc(h.Ancestors, isMine) {
				return nil
			}
			return fmt.Errorf("refused: node %s has the data of another restore or recovery of this cluster, and there must be only one. "+
				"Keep the one that clients have written to, and start the other's nodes with empty data directories", f.ID)
		})
	}
	return asking.Wait()
}

// admitInvited admits the invited nodes as they answer, until all are there or ctx ends.
func (tp *Topology) admitInvited(ctx context.Context) {
	for ; len(tp.invited()) > 0 && ctx.Err() == nil; wait.Pause(ctx, time.Second) {
		if err := tp.CheckRivals(ctx); err != nil {
			tp.Fatal(err)
		}
		if tp.Life.State().Phase != life.Member || !tp.Peers.IsMember(tp.Self.ID) {
			continue
		}
		for _, f := range tp.invited() {
			if err := tp.Join(ctx, f.ID, f.Peer); err != nil {
				tp.Logger.Debug("a node has not joined yet", "id", f.ID, "err", err)
			}
		}
	}
}
