package node

import (
	"fmt"
	"io"

	"headcount/node/internal/resync"
)

// Resync makes the cluster equal to PostgreSQL, and returns a stream of its progress as lines of JSON. Closing the stream
// ends the run. Unless forced, it fails without a change if PostgreSQL does not look like a whole copy. The error is a
// *NotApplied, a *Busy or a *Refused.
func (n *Node) Resync(force bool) (io.ReadCloser, error) {
	return n.startResync(resync.Options{Force: force})
}

// PlanResync is [Node.Resync] up to its decision whether to trust PostgreSQL. It changes nothing, and refuses no writes.
func (n *Node) PlanResync(force bool) (io.ReadCloser, error) {
	return n.startResync(resync.Options{Force: force, Dry: true})
}

func (n *Node) startResync(o resync.Options) (io.ReadCloser, error) {
	c, err := n.shards.BornWithTime()
	if err != nil {
		return nil, err
	}
	return n.resyncs.Start(n.ctx, c, o)
}

// Resynced returns an index up to which a resync has given a shard all that PostgreSQL has; 0 if there was none.
func (n *Node) Resynced(shard uint32) uint64 { return n.document.Newest().ResyncedAt(shard) }

// explainStall quotes what the shards' leaders say of their copy: a failure, or else a wait.
func (n *Node) explainStall() string {
	why := "check that PostgreSQL answers, and see headcount status"
	for _, s := range n.Status().Shards {
		if s.PostgresFailure != "" {
			why = fmt.Sprintf("the copy of shard %d fails: %s", s.Shard, s.PostgresFailure)
			break
		} else if s.PostgresWait != "" {
			why = fmt.Sprintf("the copy of shard %d waits: %s", s.Shard, s.PostgresWait)
		}
	}
	return why
}
