package replace

import (
	"context"
	"fmt"
	"time"

	"headcount/cluster"
	"headcount/node/internal/fault"
)

// checkUnprotected returns a *Refused if write.protected_segments has one of the titles, as of all that the cluster has
// committed before the call.
func (rp *Replacer) checkUnprotected(ctx context.Context, titles ...string) error {
	if err := rp.Topology.Sync(ctx); err != nil {
		return &fault.NotApplied{Reason: "nothing was changed, because this node cannot learn which segments are protected: " + err.Error(), RetryAfter: time.Second}
	}
	return refuseProtected(rp.Document.Newest(), titles...)
}

// refuseProtected is [Replacer.checkUnprotected] for one revision of the document.
func refuseProtected(state *cluster.State, titles ...string) error {
	for _, title := range titles {
		if state.Settings.ProtectedSegments.Has(title) {
			return &fault.Refused{Reason: fmt.Sprintf("the segment %q is protected, so it was not emptied, replaced or renamed: "+
				"add and remove its members instead, or take it out of write.protected_segments with headcount set", title)}
		}
	}
	return nil
}

// CheckTargets refuses the protected segments that this node knows of, before an upload sends a list for them in vain.
func (rp *Replacer) CheckTargets(ctx context.Context, titles []string) error {
	if refuseProtected(rp.Document.Newest(), titles...) == nil {
		return nil
	}
	return rp.checkUnprotected(ctx, titles...)
}
