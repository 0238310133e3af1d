package node

// BucketSeconds returns the width of the cluster's buckets, 0 until the cluster is created.
func (n *Node) BucketSeconds() int64 {
	if birth := n.document.Newest().Birth; birth != nil {
		return birth.BucketSeconds
	}
	return 0
}
