package handover

import (
	"maps"
	"sync"
	"time"

	"headcount/cluster"
)

// BalancerDelay is more than a load balancer takes to notice that a node's readiness has changed.
const BalancerDelay = 3 * time.Second

// readyNodes has, by ID, when each node was last heard and not fully ready. A node that has always been is missing.
type readyNodes struct {
	sync.Mutex
	unreadyAt map[string]time.Time
}

func (ct *Controller) noteReadyNodes(now time.Time) {
	nodes := ct.Document.Newest().Nodes
	ct.ready.Lock()
	defer ct.ready.Unlock()
	maps.DeleteFunc(ct.ready.unreadyAt, func(id string, _ time.Time) bool { return nodes[id].ID == "" })
	for id := range nodes {
		if _, heard := ct.Peers.Latest(id); (heard || id == ct.Self) && !ct.isFullyReady(id) {
			ct.ready.unreadyAt[id] = now
		}
	}
}

// isFullyReady reports whether a node is ready whatever the others do: it is neither slow, drained, joining nor leaving.
func (ct *Controller) isFullyReady(id string) bool {
	if id == ct.Self { // its own report depends on this answer
		return ct.Document.Newest().Nodes[id].State == cluster.Member && !ct.isAvoided(id)
	}
	r, heard := ct.Peers.Latest(id)
	return heard && len(r.NotReady) == 0 && !ct.isAvoided(id)
}

func (ct *Controller) hasBeenReady(id string) bool {
	ct.ready.Lock()
	defer ct.ready.Unlock()
	return ct.isFullyReady(id) && time.Since(ct.ready.unreadyAt[id]) >= BalancerDelay
}

// OthersSuffice reports whether a majority of the nodes that are not leaving are fully ready, and have been for
// [BalancerDelay], long enough for a load balancer to send them clients. Only then may a node that can still serve fail its
// readiness probe, so the nodes cannot all drop out of the load balancer at once.
//
// If this node is joining and no node is leaving, one such ready node is enough, because the cluster has run without this
// node so far.
func (ct *Controller) OthersSuffice() bool {
	nodes, staying, ready := ct.Document.Newest().Nodes, 0, 0
	for id, node := range nodes {
		if node.State == cluster.Leaving {
			continue
		}
		staying++
		if ct.hasBeenReady(id) {
			ready++
		}
	}
	return 2*ready > staying || ready > 0 && staying == len(nodes) && nodes[ct.Self].State == cluster.Joining
}
