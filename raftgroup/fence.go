package raftgroup

import (
	"context"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/link"
)

// Fence is an entry, by its fields Term and Index, that was committed after the last removal of a server.
// A replica refuses candidates that lack it, and leaders of earlier terms, so that nodes which have missed
// the removal cannot form a majority of the old configuration.
type Fence = link.Fence

// CommitFence commits an entry and returns it. This node must lead.
func (g *Group) CommitFence(ctx context.Context) (Fence, error) {
	term, barrier := g.Term(), g.raft.Barrier(proposeTimeout)
	if err := await(ctx, barrier); err != nil {
		return Fence{}, err
	}
	if g.Term() != term {
		return Fence{}, raft.ErrLeadershipLost
	}
	return Fence{Term: term, Index: barrier.(raft.IndexFuture).Index()}, nil
}
