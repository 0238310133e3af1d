package members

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
func (m *Members) invited() []peers.Addresses {
	return slices.DeleteFunc(slices.Clone(m.Founders), func(f peers.Addresses) bool { return !m.Dir.Invites(f.ID) })
}

// CheckRivals fails if an invited node is in another cluster that was made from the same one as this node's.
// Both would take writes, and only an operator knows which is wanted.
func (m *Members) CheckRivals(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, peers.HelloTimeout)
	defer cancel()
	mine := m.Peers.Ancestry()
	isMine := func(incarnation string) bool {
		return incarnation == mine.Heir || slices.Contains(mine.Ancestors, incarnation)
	}
	var asking errgroup.Group
	for _, f := range m.invited() {
		asking.Go(func() error {
			h, err := m.Peers.Greet(ctx, f.Peer)
			if err != nil || isMine(h.Heir) || !slices.ContainsFunc(h.Ancestors, isMine) {
				return nil
			}
			return fmt.Errorf("refused: node %s has the data of another restore or recovery of this cluster, and there must be only one. "+
				"Keep the one that clients have written to, and start the other's nodes with empty data directories", f.ID)
		})
	}
	return asking.Wait()
}

// admitInvited takes them in as they come, until all are there or ctx ends.
func (m *Members) admitInvited(ctx context.Context) {
	for ; len(m.invited()) > 0 && ctx.Err() == nil; wait.Pause(ctx, time.Second) {
		if err := m.CheckRivals(ctx); err != nil {
			m.Fatal(err)
		}
		if m.Life.State().Phase != life.Member || !m.Peers.IsMember(m.Self.ID) {
			continue
		}
		for _, f := range m.invited() {
			if err := m.Join(ctx, f.ID, f.Peer); err != nil {
				m.Logger.Debug("a node has not joined yet", "id", f.ID, "err", err)
			}
		}
	}
}
