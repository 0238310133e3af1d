package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"headcount/transport"
)

// memberAddress returns the peer address of a node in the cluster's document.
func (n *Node) memberAddress(id string) (string, bool) {
	if _, ok := n.document().Nodes[id]; !ok {
		return "", false
	}
	address, err := n.peers.address(id)
	return address, err == nil
}

// relays lists the other nodes that are worth asking to relay: those heard lately, or all if none was, as after a start.
func (n *Node) relays() []string {
	all := slices.DeleteFunc(n.document().NodeIDs(), func(id string) bool { return id == n.options.Self.ID })
	heard := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return !n.peers.alive(id) })
	if len(heard) == 0 {
		return all
	}
	return heard
}

// detourWarnings has a sentence for each node that this one reaches through another.
func (n *Node) detourWarnings() []string {
	var warnings []string
	for id, relay := range n.transport.Detours() {
		warnings = append(warnings, fmt.Sprintf("it reaches node %s only through node %s: check the network between %s and %[1]s", id, relay, n.options.Self.ID))
	}
	slices.Sort(warnings)
	return warnings
}

// identifyJoiner is [Node.identify] for a node that wants to join. No tunnel leads to it before it is
// a member, so if it cannot be reached from here, another node asks it who it is.
func (n *Node) identifyJoiner(ctx context.Context, address string) (hello, error) {
	h, err := n.identify(ctx, address)
	if err == nil || errors.Is(err, transport.ErrRefused) || errors.Is(err, transport.ErrTLS) {
		return h, err
	}
	others := n.relays()
	if len(others) == 0 {
		return h, err
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	reply, failed := n.peers.call(ctx, others[rand.IntN(len(others))], kindIdentify, []byte(address))
	if failed != nil {
		return h, err
	}
	err = json.Unmarshal(reply, &h)
	return h, err
}

// answerIdentify serves kindIdentify.
func (n *Node) answerIdentify(ctx context.Context, address []byte) ([]byte, error) {
	h, err := n.identify(ctx, string(address))
	if err != nil {
		return nil, err
	}
	return json.Marshal(h)
}
