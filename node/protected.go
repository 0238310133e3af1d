package node

import (
	"context"
	"fmt"
	"time"

	"headcount/cluster"
)

// checkUnprotected returns a *Refused if write.protected_segments has one of the titles, as of all that the cluster has
// committed before the call.
func (n *Node) checkUnprotected(ctx context.Context, titles ...string) error {
	if err := n.topology.Sync(ctx); err != nil {
		return &NotApplied{Reason: "nothing was changed, because this node cannot learn which segments are protected: " + err.Error(), RetryAfter: time.Second}
	}
	return refuseProtected(n.document.Newest(), titles...)
}

// refuseProtected is [Node.checkUnprotected] for one revision of the document.
func refuseProtected(state *cluster.State, titles ...string) error {
	for _, title := range titles {
		if state.Settings.ProtectedSegments.Has(title) {
			return &Refused{Reason: fmt.Sprintf("the segment %q is protected, so it was not emptied, replaced or renamed: "+
				"add and remove its members instead, or take it out of write.protected_segments with headcount set", title)}
		}
	}
	return nil
}

// checkTargets refuses the protected segments that this node knows of, before an upload sends a list for them in vain.
func (n *Node) checkTargets(titles []string) error {
	if refuseProtected(n.document.Newest(), titles...) == nil {
		return nil
	}
	return n.checkUnprotected(n.ctx, titles...)
}
