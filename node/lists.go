package node

import "headcount/fsm"

// Empty ends every membership of a segment. The status is [fsm.Emptied], or [fsm.Absent] if there was
// none. The error is a *NotApplied or an *Unknown, also when only some shards have done it. Nobody finishes it
// then, so it is not begun while a shard is known to be down. A protected segment gives a *Refused.
func (n *Node) Empty(title []byte) (fsm.Status, []ShardIndex, error) {
	return n.replacer.Empty(n.ctx, string(title))
}

// Replace gives the segment title the memberships of the segment with, which is gone then. The error
// is a *NotFound if there is no such segment, a *Refused if it is a spent draft or one is protected, a *NotApplied or an *Unknown. A
// repetition with the same key, unless that is empty, changes nothing, even if a late write has made the segment with again.
// A replacement that has begun is finished in all shards, whatever becomes of this node.
func (n *Node) Replace(title, with, key []byte) ([]ShardIndex, error) {
	return n.replacer.WithSegment(n.ctx, string(title), string(with), string(key))
}
