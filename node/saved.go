package node

import "headcount/internal/saved"

// SavedAudiences returns the definitions of the saved audiences, as this node has them. It first catches up with the cluster
// if the read is linearizable, or if name is not empty and not among them. The error is a *Behind if catching up fails.
func (n *Node) SavedAudiences(r Read, name string) (*saved.Catalog, error) {
	return n.audiences.Catalog(n.ctx, r.Linearizable, name)
}

// SavedCount returns the latest count of a saved audience from memory, provided that the audience has been counted with
// its present expression.
func (n *Node) SavedCount(a *saved.Audience) (c saved.Count, counted bool) {
	return n.audiences.Count(a)
}

// SavedHistory returns the recorded sizes of a saved audience at the ticks whose instants (Unix seconds) lie in [from, to].
func (n *Node) SavedHistory(r Read, a *saved.Audience, from, to int64) (saved.History, error) {
	return n.reader.SavedHistory(r, a, from, to)
}

// SaveAudience stores the Name, Q and Description of d, and returns the stored definition. Pass the revision of the definition
// to replace, or 0 to create an audience. The error is a *Refused if the audience has another revision, or else an *Invalid, a
// *NotApplied or an *Unknown.
func (n *Node) SaveAudience(d saved.Definition, was uint64) (saved.Definition, error) {
	if d.Q == "" {
		return d, &Invalid{Reason: "nothing was saved: the audience needs an expression"}
	}
	return n.changeAudience(d, was)
}

// DeleteAudience deletes a saved audience and its history. Pass the audience's present revision. The errors are
// those of [Node.SaveAudience].
func (n *Node) DeleteAudience(name string, was uint64) error {
	_, err := n.changeAudience(saved.Definition{Name: name}, was)
	return err
}

func (n *Node) changeAudience(d saved.Definition, was uint64) (saved.Definition, error) {
	if err := n.checkMajority(n.ctx); err != nil {
		return d, err
	}
	return n.audiences.Change(n.ctx, d, was)
}
