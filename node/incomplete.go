package node

import (
	"context"

	"headcount/fsm"
)

// emptyEverywhere also ends the refusal of the segment's lists, if a recovery has left it incomplete.
func (n *Node) emptyEverywhere(title []byte) (fsm.Status, []ShardIndex, error) {
	status, version, err := n.writeEverywhere(n.ctx, fsm.Record{Op: fsm.OpEmpty, Segment: title})
	if err != nil {
		return status, version, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, n.options.WriteTimeout)
	defer cancel()
	if err := n.checks.Emptied(ctx, string(title)); err != nil {
		return status, version, &Unknown{Reason: "the segment is empty, but may still count as incomplete, so repeat this: " + err.Error()}
	}
	return status, version, nil
}
