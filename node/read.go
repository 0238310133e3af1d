package node

import (
	"time"

	"headcount/node/internal/write"
)

// readTimeout bounds how long a read waits for a leader and for this node to catch up: a little
// longer than a change of leader takes.
const readTimeout = 5 * time.Second

// What has failed is tried again after retryPause if somebody waits for it, and otherwise after retryPauseMax.
const (
	retryPause    = 5 * time.Millisecond
	retryPauseMax = 100 * time.Millisecond
)

// ShardIndex says that a shard's entry has been applied. It has the fields Shard and Index.
type ShardIndex = write.ShardIndex

// Read says how fresh a read must be.
type Read struct {
	Linearizable bool         // as of this moment, by any node
	Min          []ShardIndex // at least these: what a write returned
}

// isLocal reports whether the read takes what this node has.
func (r Read) isLocal() bool { return !r.Linearizable && len(r.Min) == 0 }

// Counts returns the live memberships of every segment.
func (n *Node) Counts(r Read) (*CountsView, error) { return fresh(n, r, (*core).counts) }

// ReadyCounts returns what Counts would for an empty Read, if nothing has to be counted for it.
func (n *Node) ReadyCounts() (view *CountsView, ready bool) {
	c, err := n.born()
	if err != nil || n.behind() != nil {
		return nil, false
	}
	view = c.view.Load()
	return view, c.serves(view, nil)
}

// Count returns the live memberships of one segment, 0 if there is no such
// segment.
func (n *Node) Count(r Read, title []byte) (int64, error) {
	return fresh(n, r, func(c *core, least floor) (sum int64, err error) {
		now := n.clock.Now()
		err = c.coverCounts(least, func(of counted) {
			count, _ := of.Count(now, title)
			sum += count
		}, string(title))
		return sum, err
	})
}
