package node

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// ancestry is the incarnations that a node's cluster was restored or recovered from.
type ancestry struct {
	Ancestors []string `json:"ancestors,omitempty"`
}

func (n *Node) ancestry() (a ancestry) {
	if birth := n.document().Birth; birth != nil {
		for _, ancestor := range birth.Ancestors {
			a.Ancestors = append(a.Ancestors, ancestor.Incarnation)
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

// admitInvited takes them in as they come, until all are there or ctx ends.
func (n *Node) admitInvited(ctx context.Context) {
	for ; len(n.invited()) > 0 && ctx.Err() == nil; pause(ctx, time.Second) {
		for _, f := range n.invited() {
			if err := n.Join(f.ID, f.Peer); err != nil {
				n.logger.Debug("a node has not joined yet", "id", f.ID, "err", err)
			}
		}
	}
}
