package systemtest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// A node crashes, and comes back with its data at other addresses, as a pod does.
func TestGossipTakesTheNewAddressOfACrashedNode(t *testing.T) {
	for name, declaredDead := range map[string]bool{"at once": false, "after it was declared dead": true} {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			c := harness.StartCluster(t, harness.Settings{Shards: 1, LogLevel: "debug"})
			others, n := c.Nodes[:2], c.Nodes[2]
			awaitGossip(t, c.Nodes, true)
			if c.Kill(n); declaredDead {
				awaitGossip(t, others, false)
			}
			port := harness.FreePorts(t, 3)
			n.HTTP, n.Peer, n.Gossip, n.Base = harness.Loopback(port), harness.Loopback(port+1), harness.Loopback(port+2), "http://"+harness.Loopback(port)
			c.Start(n)
			// Without this line, memberlist would take the address only after it has forgotten the node.
			for _, other := range others {
				harness.Eventually(t, time.Minute, other.ID+" taking the address", func() error {
					if !strings.Contains(harness.ReadText(t, other.Log), "Updating address for left or failed node n3") {
						return errors.New("its log does not say so")
					}
					return nil
				})
			}
			awaitGossip(t, c.Nodes, true)
			c.WaitReady(c.Nodes...)
		})
	}
}

// awaitGossip waits until the gossip of these nodes believes n3 alive, or dead.
func awaitGossip(t *testing.T, nodes []*harness.Node, alive bool) {
	t.Helper()
	for _, n := range nodes {
		harness.Eventually(t, time.Minute, "gossip on "+n.ID, func() error {
			var view struct{ Nodes []struct{ Gossips bool } }
			if err := harness.Get(t.Context(), n.Base+"/cluster", &view); err != nil || len(view.Nodes) < 3 || view.Nodes[2].Gossips != alive {
				return errors.Join(err, fmt.Errorf("%+v, want %t for n3", view.Nodes, alive))
			}
			return nil
		})
	}
}
