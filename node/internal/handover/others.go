package handover

import (
	"sync"
	"time"

	"headcount/cluster"
)

// BalancerDelay is more than a load balancer takes to notice that a node's readiness has changed.
const BalancerDelay = 3 * time.Second

// readyNodes has, by ID, since when each node has reported no reason to be unready.
type readyNodes struct {
	sync.Mutex
	since map[string]time.Time
}

func (k *Keeper) noteReadyNodes(now time.Time) {
	since := map[string]time.Time{}
	for id := range k.Document.Newest().Nodes {
		if k.isFullyReady(id) {
			since[id] = now
		}
	}
	k.ready.Lock()
	defer k.ready.Unlock()
	for id := range since {
		if earlier, ok := k.ready.since[id]; ok {
			since[id] = earlier
		}
	}
	k.ready.since = since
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
	since, ok := k.ready.since[id]
	return ok && time.Since(since) >= BalancerDelay
}

// OthersSuffice reports whether a majority of the nodes that stay in the cluster are fully ready, and have been for long
// enough to get clients. Only then may a node that can serve fail its probe, so the nodes cannot all step back together.
func (k *Keeper) OthersSuffice() bool {
	staying, ready := 0, 0
	for id, node := range k.Document.Newest().Nodes {
		if node.State == cluster.Leaving {
			continue
		}
		staying++
		if k.isFullyReady(id) && k.hasBeenReady(id) {
			ready++
		}
	}
	return 2*ready > staying
}
