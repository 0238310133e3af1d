package node

import (
	"slices"

	"headcount/cluster"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
)

// load returns what [cluster.Plan] needs. It is not known while a node's zone is on its way into the document.
func (n *Node) load() (load cluster.Load, known bool) {
	c := n.core.Load()
	if c == nil {
		return load, false
	}
	load = cluster.Load{Free: make(map[string]int64), Bytes: c.usedBytes(), Leaderless: make(map[int]bool)}
	for number, s := range c.shards {
		load.Leaderless[number] = s.age() > peers.ReportFreshFor
	}
	limits := map[string]int64{n.options.Self.ID: n.options.MemoryLimit}
	known = c.document.Nodes[n.options.Self.ID].Zone == n.options.Zone
	for id, node := range c.document.Nodes {
		if r, heard := n.peers.Latest(id); heard && r.Groups[groups.ClusterName].Applied > 0 {
			limits[id], known = r.MemoryLimit, known && r.Zone == node.Zone
		}
	}
	for id := range limits {
		load.Free[id] = 0
	}
	load.BudgetOf = func(id string, shards int) int64 { return n.budgetFor(limits[id], shards) } // 0 of 0
	load.SetFree(c.document)
	return load, known
}

// room returns what this node knows of the memory of all. One that is down has the limit that it last reported; one
// that was never heard is taken to be like this one.
func (n *Node) room(c *core) cluster.Room {
	room := cluster.Room{Limits: make(map[string]int64), Budget: n.budgetFor, Ceiling: n.options.ceilingFor}
	room.Load, _ = n.load()
	room.InPlace = n.peers.LowestVersion() >= peers.VersionPreparedSplits
	for id := range c.document.Nodes {
		room.Limits[id] = n.options.MemoryLimit
		if r, _ := n.peers.Latest(id); r.Node != "" {
			room.Limits[id] = r.MemoryLimit
		}
	}
	room.Segments, _ = c.sizeOf(c.document.Widest())
	return room
}

// presentRoom is [Node.room] for findings. A node that has no core yet knows of no memory.
func (n *Node) presentRoom() cluster.Room {
	if c := n.core.Load(); c != nil {
		return n.room(c)
	}
	return cluster.Room{Budget: n.budgetFor, Ceiling: n.options.ceilingFor}
}

// overdraft returns by how much a node may exceed its budget before writes are refused. Splits take a little memory
// before the moves that follow them free much more, so while the cluster grows a node borrows the room of its queues.
func (n *Node) overdraft(c *core, limit int64, shards int, alive func(node string) bool) int64 {
	growing := c.document.Preparing != nil || slices.ContainsFunc(c.placed, func(s cluster.Shard) bool { return s.New || s.IsMoving() })
	for id, node := range c.document.Nodes {
		growing = growing || node.State == cluster.Joining && alive(id)
	}
	if !growing {
		return 0
	}
	budget := shareOf(n.options.roomFor(limit, shards), c.document.StoresLeaves)
	return min(shareOf(n.options.ceilingFor(limit, shards), c.document.StoresLeaves)-budget, budget/8)
}

// sizeOf counts the segments and the live memberships of a shard, as far as they are known.
func (c *core) sizeOf(shard int) (segments int, memberships int64) {
	if of := c.shards[shard].counts(); of != nil {
		of.Counts(c.clock.Now(), func(_ string, count int64) { segments, memberships = segments+1, memberships+count })
	}
	return segments, memberships
}
