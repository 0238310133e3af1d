package node

import "headcount/fsm"

// Empty ends every membership of a segment, and returns a version that includes the change. The status is [fsm.Emptied], or
// [fsm.Absent] if the segment had no memberships. The error is a *Refused for a protected segment, a *NotApplied or an
// *Unknown. An *Unknown may mean that only some shards have emptied the segment. The cluster does not finish such an
// emptying, so the caller must repeat it, and Empty does not begin while a shard is known to be down.
func (n *Node) Empty(title []byte) (fsm.Status, []ShardIndex, error) {
	return n.replacer.Empty(n.ctx, string(title))
}

// Replace moves the memberships of the source segment, with, to the segment title, in place of those that title had. The
// source no longer exists afterwards. Replace returns a version that includes the change. The error is a *NotFound if the
// source does not exist, a *Refused if the source is a spent draft or either segment is protected, a *NotApplied or an
// *Unknown. Repeating the call with the same non-empty key changes nothing, even if a late write has created the source
// again. A replacement that has begun is finished in all shards, even if this node fails.
func (n *Node) Replace(title, with, key []byte) ([]ShardIndex, error) {
	return n.replacer.WithSegment(n.ctx, string(title), string(with), string(key))
}
