package cluster

import (
	"math"
	"slices"
)

// This file is the part of [Plan] that goes by bytes. A node's pressure is the part of its budget that it uses.

const (
	// overfullMax is the most pressure that moves may cause. It is all the memory that a node has beside its reserve,
	// and the node needs little of the part beyond its budget while writes are refused.
	overfullMax = 1.5
	// overfullJoining is what a joining node takes while a shard lacks a replica: it may replace the only full node.
	overfullJoining = 1.125
)

// SetFree computes the values of l.Free from BudgetOf and Bytes, for the nodes that are already keys of l.Free.
//
// Writes are refused only beyond a budget, so what a full node holds is too much for an empty one of the same size.
// While a node is full, another may therefore become as full: that refuses no further write.
func (l Load) SetFree(s *State) {
	fullest, isFew := 1.0, slices.ContainsFunc(s.Shards, func(shard Shard) bool { return len(shard.Voters) < s.Settings.Replicas })
	for id := range l.Free {
		used, shards := l.usedOn(s, id)
		fullest = max(fullest, l.pressure(id, used, shards))
	}
	for id := range l.Free {
		allowed := min(fullest, overfullMax)
		if isFew && s.Nodes[id].State == Joining {
			allowed = max(allowed, overfullJoining)
		}
		used, shards := l.usedOn(s, id)
		l.Free[id] = math.MaxInt64
		if budget := l.BudgetOf(id, shards+1); budget > 0 {
			l.Free[id] = int64(math.Ceil(allowed*float64(budget))) - used
		}
	}
}

func (l Load) usedOn(s *State, id string) (used int64, shards int) {
	for number, shard := range s.Shards {
		if shard.IsOn(id) {
			used, shards = used+l.Bytes[number], shards+1
		}
	}
	return used, shards
}

// pressure returns the part of a node's budget that so many bytes in so many shards take, 0 if it has none.
func (l Load) pressure(id string, used int64, shards int) float64 {
	if l.BudgetOf == nil || l.BudgetOf(id, shards) == 0 {
		return 0
	}
	return float64(used) / float64(l.BudgetOf(id, shards))
}

// pressure returns the pressure of a node once it has received one shard and lost another. Either may be nil.
func (p *planner) pressure(n *plannedNode, gets, loses *plannedShard) float64 {
	used, shards := int64(0), 0
	for _, s := range n.shards {
		if s != loses {
			used, shards = used+s.bytes, shards+1
		}
	}
	if gets != nil {
		used, shards = used+gets.bytes, shards+1
	}
	return p.load.pressure(n.id, used, shards)
}

// relieve helps one node that is short of memory; the next is judged by what is free then. Equal numbers of replicas
// are not enough: shards differ in size, and nodes in their limits.
func (p *planner) relieve() {
	for _, from := range p.nodes {
		if now := p.pressure(from, nil, nil); from.up && now > pressureShort && (p.shed(from, now) || now > 1 && p.exchange(from, now)) {
			return
		}
	}
}

// shed moves a replica to where it causes the least pressure, if that is clearly less than its node has now.
func (p *planner) shed(from *plannedNode, now float64) bool {
	var shard *plannedShard
	var to *plannedNode
	least := now / pressureGain
	for _, s := range from.shards {
		for _, n := range p.nodes {
			if s.canMove(from, n) && s.fits(n) && p.pressure(n, s, nil) < least {
				shard, to, least = s, n, p.pressure(n, s, nil)
			}
		}
	}
	if shard != nil {
		p.move(shard, from, to)
	}
	return shard != nil
}

// exchange gives a full node a smaller replica for a larger one. For a while both nodes hold both.
func (p *planner) exchange(full *plannedNode, now float64) bool {
	for _, large := range full.shards {
		for _, other := range p.nodes {
			if !large.canMove(full, other) || p.pressure(other, large, nil) > overfullMax {
				continue
			}
			i := slices.IndexFunc(other.shards, func(small *plannedShard) bool {
				return small.bytes < large.bytes && small.canMove(other, full) && p.pressure(full, small, nil) <= overfullMax &&
					max(p.pressure(full, small, large), p.pressure(other, large, small)) < now/pressureGain
			})
			if i < 0 {
				continue
			}
			if p.unfinished = true; !full.receiving && !other.receiving { // both moves or none
				p.move(other.shards[i], other, full)
				p.move(large, full, other)
			}
			return true
		}
	}
	return false
}
