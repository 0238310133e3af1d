package peers

import (
	"fmt"
	"slices"
)

// Ancestry is the incarnations that a node's cluster was restored or recovered from.
type Ancestry struct {
	Ancestors []string `json:"ancestors,omitempty"`
	Heir      string   `json:"heir,omitempty"` // the cluster's own incarnation, if it has ancestors
}

// Ancestry returns the ancestry of this node's cluster.
func (p *Peers) Ancestry() (a Ancestry) {
	if birth := p.Document.Newest().Birth; birth != nil {
		for _, ancestor := range birth.Ancestors {
			a.Heir, a.Ancestors = birth.Incarnation, append(a.Ancestors, ancestor.Incarnation)
		}
	}
	return a
}

// yieldTo ends this process if a node at the address of one of its peers has succeeded its cluster: with other
// old nodes it would take writes that the new cluster never gets.
func (p *Peers) yieldTo(id string, theirs Ancestry) {
	if birth := p.Document.Newest().Birth; birth != nil && slices.Contains(theirs.Ancestors, birth.Incarnation) {
		p.Fatal(fmt.Errorf("refused: node %s was recovered or restored, and its cluster has taken the place of this node's cluster. "+
			"Move %s away, and let this node join anew", id, p.Dir.Path))
	}
}
