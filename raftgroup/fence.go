package raftgroup

import (
	"context"

	"github.com/hashicorp/raft"
)

// Fence is an entry that was committed after the last removal of a server.
//
// A node that is removed deletes its replica, and may get an empty one later. A node that has missed all
// this still counts it as a voter, and the two may be a majority of the old configuration. So a replica
// refuses candidates that lack the fence, and leaders of earlier terms. No rightful leader is among them.
type Fence struct{ Term, Index uint64 }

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
