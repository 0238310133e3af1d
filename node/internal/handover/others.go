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

func (k *Keeper) noteReadyNodes(now time.Time) {
	nodes := k.Document.Newest().Nodes
	k.ready.Lock()
	defer k.ready.Unlock()
	maps.DeleteFunc(k.ready.unreadyAt, func(id string, _ time.Time) bool { return nodes[id].ID == "" })
	for id := range nodes {
		if _, heard := k.Peers.Latest(id); (heard || id == k.Self) && !k.isFullyReady(id) {
			k.ready.unreadyAt[id] = now
		}
	}
}

// isFullyReady reports whether a node is ready whatever the others do: it is neither slow, drained, joining nor leaving.
func (k *Keeper) isFullyReady(id string) bool {
	if id == k.Self { // its own report depends on this answer
		return k.Document.Newest().Nodes[id].State == cluster.Member && !k.isAvoided(id)
	}
	r, heard := k.Peers.Latest(id)
	return heard && len(r.NotReady) == 0 && !k.isAvoided(id)
}

func (k *Keeper) hasBeenReady(id string) bool {
	k.ready.Lock()
	defer k.ready.Unlock()
	return k.isFullyReady(id) && time.Since(k.ready.unreadyAt[id]) >= BalancerDelay
}

// OthersSuffice reports whether a majority of the nodes that stay in the cluster are fully ready, and have been for long
// enough to get clients. Only then may a node that can serve fail its probe, so the nodes cannot all step back together.
//
// For a node that joins, one is enough unless nodes are leaving: the cluster has done without it so far.
func (k *Keeper) OthersSuffice() bool {
	nodes, staying, ready := k.Document.Newest().Nodes, 0, 0
	for id, node := range nodes {
		if node.State == cluster.Leaving {
			continue
		}
		staying++
		if k.hasBeenReady(id) {
			ready++
		}
	}
	return 2*ready > staying || ready > 0 && staying == len(nodes) && nodes[k.Self].State == cluster.Joining
}
