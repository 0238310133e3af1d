package diskroom

import (
	"headcount/node/internal/peers"
	"headcount/node/internal/shards"
)

// estimator corrects the reports of other nodes, which are too old to stop bulk writes in time. It takes each of them to
// have written as much as this node has. It does not go by this node's free space, which another program may be taking.
type estimator struct {
	last    written
	total   int64 // bytes, up to the present check
	earlier int64 // up to the check before
	reports map[string]heardRoom
}

// written is two measures of what the cluster writes. Each may fall, as the first does at a snapshot.
type written struct {
	logged int64 // by this node's replicas
	sent   int64 // by this node, which may have no replica
}

type heardRoom struct {
	room  *peers.DiskRoom // each report has its own
	total int64           // of the estimator, before the report came
}

func writtenBy(c *shards.Core) (w written) {
	for _, s := range c.Shards {
		w.sent += s.Writes.SentBytes()
		if r := s.Whole(); r != nil {
			w.logged += r.Group.LogBytesSinceSnapshot()
		}
	}
	return w
}

// advance begins a check.
func (e *estimator) advance(now written) {
	e.earlier = e.total
	e.total += max(now.logged-e.last.logged, now.sent-e.last.sent, 0)
	e.last = now
}

// roomOf returns what a node has left of the room that it has last reported, or nil if it reports none.
func (e *estimator) roomOf(node string, reported *peers.DiskRoom) *peers.DiskRoom {
	if reported == nil {
		return nil
	}
	if e.reports[node].room != reported {
		e.reports[node] = heardRoom{reported, e.earlier}
	}
	grown, left := e.total-e.reports[node].total, *reported
	left.FreeBytes -= 2 * grown // for the log and the spooled outbox
	left.SnapshotBytes += grown
	return &left
}
