package node

import (
	"strings"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

// CheckOperands returns a *Refused for categories and samples, until all nodes understand them. It must pass before operands are
// saved or given to any other method: a node of 0.7.0 would take such an operand for an empty segment, or exit.
func (n *Node) CheckOperands(operands audience.Operands) error {
	if !operands.Has(audience.Category) && !operands.Has(audience.Sample) || n.peers.InForce(peers.Version080) {
		return nil
	}
	if _, err := n.shards.Born(); err != nil {
		return err
	}
	advice := "ask again in a moment"
	if lacking := n.peers.Lacking(peers.Version080); len(lacking) > 0 {
		advice = "upgrade or start " + strings.Join(lacking, ", ")
	}
	return fault.Refusedf("nothing was done, because categories and samples need release 0.8.0 on all nodes: %s", advice)
}

// InSample reports whether a user is in a sample. The node must be in a cluster, as it is after any read has succeeded.
func (n *Node) InSample(id []byte, sample audience.Operand) bool {
	return fsm.InSample([16]byte(n.document.Newest().Birth.HashKey), id, sample)
}
