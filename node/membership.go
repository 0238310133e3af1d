package node

import (
	"context"
	"time"

	"headcount/node/internal/life"
)

// born returns the core, or why there is none that may serve: what a node that has
// left the cluster holds grows old.
func (n *Node) born() (*core, error) {
	c := n.core.Load()
	if c == nil {
		return nil, &NotApplied{Reason: "this node serves no cluster yet: " + n.life.State().Reason(), RetryAfter: time.Second}
	}
	if !n.Knows(n.options.Self.ID) || n.life.State().Phase == life.Removed {
		return nil, &NotApplied{Reason: "this node has left the cluster: ask another", RetryAfter: time.Minute}
	}
	return c, nil
}

// Join adds the node at a peer address to the cluster. It returns when the cluster
// has registered it; the node then catches up and votes by itself. The error is a
// *Refused, a *NotApplied or an *Unknown.
func (n *Node) Join(id, address string) error {
	if _, err := n.born(); err != nil {
		return err
	}
	return n.members.Join(n.ctx, id, address)
}

// Leave removes a node: its leaderships move, then it is taken out of every group.
// It returns when the node is out. The error is a *Refused, a *NotFound, a *NotApplied, or an
// *Unknown, also when the node is still on its way out.
func (n *Node) Leave(id string) error {
	if _, err := n.born(); err != nil {
		return err
	}
	return n.members.Leave(n.ctx, id)
}

// Knows reports whether a node is in the cluster, as far as this one knows.
func (n *Node) Knows(id string) bool { return n.peers.IsMember(id) }

func (n *Node) isPlaced() bool { return n.document.Newest().IsPlaced() }

// checkMajority returns a *NotApplied unless this node is in a cluster of which a majority answers.
func (n *Node) checkMajority(ctx context.Context) error {
	if _, err := n.born(); err != nil {
		return err
	}
	return n.members.CheckMajority(ctx)
}

// syncDocument waits until this node routes by all that the cluster group has committed.
func (n *Node) syncDocument(ctx context.Context) error {
	if err := n.members.Sync(ctx); err != nil {
		return err
	}
	return n.awaitRouting(ctx)
}

// awaitRouting waits for a core of the document that is stored now, which takes a moment.
func (n *Node) awaitRouting(ctx context.Context) error {
	stored := n.document.Stored().Revision
	if n.awaitCore(ctx, func(c *core) bool { return c.document.Revision >= stored }) == nil {
		return &Unknown{Reason: "this node does not have the latest document yet"}
	}
	return nil
}
