package peers

import (
	"fmt"

	"headcount/cluster"
	"headcount/node/internal/datadir"
	"headcount/transport"
)

// movedNode is a node that told this one directly that it has another address. The cluster's
// document gets that through its leader, and there may be none before the nodes find each other.
type movedNode struct {
	address string
	from    string // its address in the document; once that differs, the document is newer
}

// Address returns where a node's peer port is, as far as this node knows.
func (p *Peers) Address(id string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, ok := p.Document.Newest().Nodes[id]
	if moved, hasMoved := p.mu.moved[id]; hasMoved {
		if ok && moved.from == known.Peer {
			return moved.address, nil
		}
		delete(p.mu.moved, id)
	}
	if ok {
		return known.Peer, nil
	}
	for _, f := range p.Founders { // before there is a document
		if f.ID == id {
			return f.Peer, nil
		}
	}
	return "", fmt.Errorf("node %s is not known", id)
}

// NoteAddress notes where a node of this cluster says that it is.
func (p *Peers) NoteAddress(n cluster.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.Document.Newest().Nodes[n.ID]
	if known.Instance != n.Instance {
		return // it is not in the cluster, or had another data directory when it was
	}
	if n.Peer == known.Peer {
		delete(p.mu.moved, n.ID)
	} else {
		p.mu.moved[n.ID] = movedNode{n.Peer, known.Peer}
	}
}

// instanceOf says which instance a node must have.
func (p *Peers) instanceOf(id string) transport.Instance {
	i, _ := datadir.ParseInstance(p.Document.Newest().Nodes[id].Instance) // zero if it is not known
	return i
}

// memberAddress returns the peer address of a node in the cluster's document.
func (p *Peers) memberAddress(id string) (string, bool) {
	if !p.IsMember(id) {
		return "", false
	}
	address, err := p.Address(id)
	return address, err == nil
}

// IsMember reports whether a node is in the cluster, as far as this one knows.
func (p *Peers) IsMember(id string) bool {
	_, ok := p.Document.Newest().Nodes[id]
	return ok
}
