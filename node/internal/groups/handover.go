package groups

import (
	"context"
	"sync"
	"time"

	"headcount/internal/wait"
	"headcount/raftgroup"
)

// HandOverTimeout bounds how long a node waits for another to take a leadership.
const HandOverTimeout = time.Second

// HandOver transfers the leaderships that this node has of groups, so that a planned stop costs no election timeout.
// It tries for HandOverTimeout.
func HandOver(ctx context.Context, groups ...*raftgroup.Group) {
	ctx, cancel := context.WithTimeout(ctx, HandOverTimeout)
	defer cancel()
	var moving sync.WaitGroup
	defer wait.For(&moving)
	for _, g := range groups {
		if g.IsLeader() && len(g.Voters()) > 1 {
			moving.Go(func() { _ = g.TransferLeadership(ctx, "") })
		}
	}
}
