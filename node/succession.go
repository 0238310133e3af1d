package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/internal/wait"
)

// ancestry is the incarnations that a node's cluster was restored or recovered from.
type ancestry struct {
	Ancestors []string `json:"ancestors,omitempty"`
	Heir      string   `json:"heir,omitempty"` // its own, if there are any
}

func (n *Node) ancestry() (a ancestry) {
	if birth := n.document().Birth; birth != nil {
		for _, ancestor := range birth.Ancestors {
			a.Heir, a.Ancestors = birth.Incarnation, append(a.Ancestors, ancestor.Incarnation)
		}
	}
	return a
}

// yieldTo ends this process if a node at the address of one of its peers has succeeded its cluster: with other
// old nodes it would take writes that the new cluster never gets.
func (n *Node) yieldTo(id string, theirs ancestry) {
	if birth := n.document().Birth; birth != nil && slices.Contains(theirs.Ancestors, birth.Incarnation) {
		n.options.Fatal(fmt.Errorf("refused: node %s was recovered or restored, and its cluster has taken the place of this node's. "+
			"Move %s away, and let this node join anew", id, n.options.DataDir))
	}
}

// invited lists the nodes of cluster.yml that have not joined since this one was restored or recovered.
func (n *Node) invited() []Addresses {
	return slices.DeleteFunc(slices.Clone(n.options.Founders), func(f Addresses) bool { return !n.who.invites(f.ID) })
}

// checkRivals fails if an invited node is in another cluster that was made from the same one as this node's.
// Both would take writes, and only an operator knows which is wanted.
func (n *Node) checkRivals(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	mine := n.ancestry()
	isMine := func(incarnation string) bool {
		return incarnation == mine.Heir || slices.Contains(mine.Ancestors, incarnation)
	}
	var asking errgroup.Group
	for _, f := range n.invited() {
		asking.Go(func() error {
			h, err := n.sayHello(ctx, f.Peer, helloRequest{ID: n.options.Self.ID})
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
func (n *Node) admitInvited(ctx context.Context) {
	for ; len(n.invited()) > 0 && ctx.Err() == nil; wait.Pause(ctx, time.Second) {
		if err := n.checkRivals(ctx); err != nil {
			n.options.Fatal(err)
		}
		for _, f := range n.invited() {
			if err := n.Join(f.ID, f.Peer); err != nil {
				n.logger.Debug("a node has not joined yet", "id", f.ID, "err", err)
			}
		}
	}
}
