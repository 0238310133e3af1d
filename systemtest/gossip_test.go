package systemtest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// A node crashes, and comes back with its data at other addresses, as a pod does.
func TestGossipTakesTheNewAddressOfACrashedNode(t *testing.T) {
	for name, declaredDead := range map[string]bool{"at once": false, "after it was declared dead": true} {
		t.Run(name, func(t *testing.T) {
			parallelLight(t)
			c := startCluster(t, settings{shards: 1, logLevel: "debug"})
			others, n := c.nodes[:2], c.nodes[2]
			awaitGossip(t, c.nodes, true)
			if c.kill(n); declaredDead {
				awaitGossip(t, others, false)
			}
			port := freePorts(t, 3)
			n.http, n.peer, n.gossip, n.base = loopback(port), loopback(port+1), loopback(port+2), "http://"+loopback(port)
			c.start(n)
			// Without this line, memberlist would take the address only after it has forgotten the node.
			for _, other := range others {
				eventually(t, time.Minute, other.id+" taking the address", func() error {
					if !strings.Contains(readText(t, other.log), "Updating address for left or failed node n3") {
						return errors.New("its log does not say so")
					}
					return nil
				})
			}
			awaitGossip(t, c.nodes, true)
			c.waitReady(c.nodes...)
		})
	}
}

// awaitGossip waits until the gossip of these nodes believes n3 alive, or dead.
func awaitGossip(t *testing.T, nodes []*node, alive bool) {
	t.Helper()
	for _, n := range nodes {
		eventually(t, time.Minute, "gossip on "+n.id, func() error {
			var view struct{ Nodes []struct{ Gossips bool } }
			if err := get(t.Context(), n.base+"/cluster", &view); err != nil || len(view.Nodes) < 3 || view.Nodes[2].Gossips != alive {
				return errors.Join(err, fmt.Errorf("%+v, want %t for n3", view.Nodes, alive))
			}
			return nil
		})
	}
}
