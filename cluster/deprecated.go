package cluster

import "cmp"

// Hint names a node to gossip. Only its ID is spread: nodes find each other's addresses in [State].
//
// Deprecated: Set [GossipConfig.ID].
type Hint struct {
	ID   string `json:"id"`
	Peer string `json:"peer"`
	HTTP string `json:"http"`
}

// withDeprecatedFields returns c with Self and SecretKey in the place of the newer fields that are not set.
func (c GossipConfig) withDeprecatedFields() GossipConfig {
	c.ID = cmp.Or(c.ID, c.Self.ID)
	if len(c.Encryption.Keys) == 0 && len(c.SecretKey) > 0 {
		c.Encryption = Encryption{Keys: [][]byte{c.SecretKey}, Send: true, Require: true}
	}
	return c
}

// AtPeer finds the node with this peer address.
//
// Deprecated: Look through [State.Nodes].
func (s *State) AtPeer(address string) (Node, bool) {
	for _, n := range s.Nodes {
		if n.Peer == address {
			return n, true
		}
	}
	return Node{}, false
}
