package cluster

import (
	"cmp"
	"math"
	"slices"
)

// Load is the input of [Plan] that is not in the cluster's document: free memory, shard sizes and missing leaders.
type Load struct {
	Free       map[string]int64 // bytes of memory, of the nodes that can take a replica now
	Bytes      map[int]int64    // by shard
	Leaderless map[int]bool     // the shards without a leader, which cannot move

	// BudgetOf returns what memberships may take on a node with so many shards, 0 if it has no limit. Without it,
	// replicas are only counted.
	BudgetOf func(node string, shards int) int64
}

// Plan returns the next moves: at most one for each shard, and one replica for each node to receive, those under
// way included. It is a pure function. Repairs come first, so that no replica moves for a balance which they
// would bring anyway.
//
// The moves end: those for memory lower the pressure of the fuller of two nodes, and those for balance bring no node
// above both [pressureShort] and the pressure of the node that gives. See pressure.go.
func Plan(s *State, load Load) []Move {
	p := newPlanner(s, load)
	for _, step := range []func(){p.repair, p.balance, p.relieve, p.spreadLeaders} {
		if step(); p.unfinished {
			break
		}
	}
	return p.moves
}

// FirstVoters returns the voters of each shard of a new cluster. The preferred leaders are assigned to the nodes in turn.
func FirstVoters(nodes []Node, shards, replicas int) (voters [][]string) {
	s := &State{Birth: &Birth{Shards: shards}, Settings: Settings{Growth: Growth{Replicas: replicas}}, Nodes: map[string]Node{}}
	load := Load{Free: map[string]int64{}}
	for _, n := range nodes {
		s.Nodes[n.ID], load.Free[n.ID] = n, 0
	}
	ring := slices.Repeat(s.NodeIDs(), 2)
	for i := range shards {
		s.Shards = append(s.Shards, Shard{Voters: ring[i%len(nodes):][:min(replicas, len(nodes))]})
	}
	for moves := Plan(s, load); len(moves) > 0; moves = Plan(s, load) {
		for _, m := range moves {
			s.Shards[m.Shard].Voters = m.Voters
		}
	}
	for _, shard := range s.Shards {
		voters = append(voters, shard.Voters)
	}
	return voters
}

// Stranded returns a shard of the node id that no other node could take if id left. ok is false if there is none.
func Stranded(s *State, load Load, id string) (shard int, ok bool) {
	s = s.clone()
	_ = s.mark(id, Leaving) // whoever cannot leave is told so then
	p := newPlanner(s, load)
	for _, held := range p.shards {
		if i := slices.Index(s.Shards[held.number].Voters, id); i >= 0 && len(held.voters) <= p.replicas {
			to := p.best(held, held.voters[i])
			if to == nil {
				return held.number, true
			}
			to.free -= held.bytes
		}
	}
	return 0, false
}

// planner has the placement as it will be when all moves are over.
type planner struct {
	load     Load
	nodes    []*plannedNode // by ID
	shards   []*plannedShard
	replicas int // how many replicas a shard can have

	moves      []Move
	unfinished bool // a move was planned, or waits for its turn
}

type plannedNode struct {
	id, zone  string
	gone      bool // leaving or silent
	leaving   bool
	up        bool // and not gone
	answers   bool
	receiving bool
	free      int64
	shards    []*plannedShard
	leads     int
}

type plannedShard struct {
	number int
	voters []*plannedNode
	bytes  int64
	busy   bool // it may not get another move
}

func newPlanner(s *State, load Load) *planner {
	p, byID := &planner{load: load}, make(map[string]*plannedNode, len(s.Nodes))
	for _, id := range s.NodeIDs() {
		n := s.Nodes[id]
		free, up := load.Free[id]
		gone := n.State == Leaving || n.Silent
		byID[id] = &plannedNode{id: id, zone: n.Zone, gone: gone, leaving: n.State == Leaving, up: up && !gone, answers: up, free: free}
		p.nodes = append(p.nodes, byID[id])
		if n.State != Leaving {
			p.replicas = min(p.replicas+1, s.Settings.Replicas)
		}
	}
	for number, placed := range s.Shards {
		shard := &plannedShard{number: number, bytes: load.Bytes[number]}
		stuck := false // its move would never end
		for _, id := range placed.Voters {
			n := byID[id]
			shard.voters, n.shards = append(shard.voters, n), append(n.shards, shard)
			arrives := slices.Contains(placed.Arriving, id)
			n.receiving = n.receiving || arrives && !load.Leaderless[number]
			stuck = stuck || n.gone && (arrives || !n.answers)
		}
		shard.busy = placed.IsMoving() && !stuck || s.isPinned(number) || load.Leaderless[number]
		shard.voters[0].leads++
		p.shards = append(p.shards, shard)
	}
	return p
}

// crowd counts the voters, but for one, that share a node's zone.
func (s *plannedShard) crowd(n, without *plannedNode) (others int) {
	for _, v := range s.voters {
		if v != without && !v.gone && n.zone != "" && v.zone == n.zone {
			others++
		}
	}
	return others
}

func (s *plannedShard) fits(n *plannedNode) bool {
	return n.up && n.free >= s.bytes && !slices.Contains(s.voters, n)
}

// worst returns the voter that the shard should lose first. One that is gone while it receives comes before all.
func (s *plannedShard) worst() *plannedNode {
	return slices.MaxFunc(s.voters, func(a, b *plannedNode) int {
		return cmp.Or(
			compareBool(a.gone && a.receiving, b.gone && b.receiving), compareBool(a.gone && !a.answers, b.gone && !b.answers),
			compareBool(a.leaving, b.leaving), compareBool(a.gone, b.gone),
			s.crowd(a, a)-s.crowd(b, b), compareBool(b.up, a.up), len(a.shards)-len(b.shards), compareBool(b == s.voters[0], a == s.voters[0]))
	})
}

// best returns the node that should take a replica in the place of another, or of none; nil if no node can.
func (p *planner) best(s *plannedShard, from *plannedNode) (best *plannedNode) {
	for _, n := range p.nodes {
		if s.fits(n) && (best == nil ||
			cmp.Or(s.crowd(n, from)-s.crowd(best, from), len(n.shards)-len(best.shards), compareBool(n.receiving, best.receiving)) < 0) {
			best = n
		}
	}
	return best
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// repair gives each shard its number of voters, on nodes that stay, in different zones.
func (p *planner) repair() {
	for _, s := range p.shards {
		switch from := s.worst(); {
		case s.busy:
		case len(s.voters) > p.replicas:
			p.move(s, from, nil)
		case len(s.voters) < p.replicas && !from.gone:
			if to := p.best(s, nil); to != nil {
				p.move(s, nil, to)
			}
		case from.gone || s.crowd(from, from) > 0:
			if to := p.best(s, from); to != nil && (from.gone || s.crowd(to, from) < s.crowd(from, from)) {
				p.move(s, from, to)
			} else if from.leaving && !from.answers && len(s.voters) > 1 { // its vote is lost anyway
				p.move(s, from, nil)
			}
		}
	}
}

// balance gives a replica to each of the emptiest nodes that can get one.
func (p *planner) balance() {
	byLoad := func(a, b *plannedNode) int { return len(a.shards) - len(b.shards) }
	up := slices.DeleteFunc(slices.Clone(p.nodes), func(n *plannedNode) bool { return !n.up })
	slices.SortStableFunc(up, byLoad)
	donors, fewest := slices.Clone(up), math.MaxInt
	for _, to := range up {
		if len(to.shards) > fewest {
			return
		}
		if s, from := p.donation(donors, to); s != nil {
			fewest = len(to.shards)
			p.move(s, from, to)
			slices.SortStableFunc(donors, byLoad)
		}
	}
}

// donation finds a replica for a node at the fullest of the donors, which ascend, that has two more.
func (p *planner) donation(donors []*plannedNode, to *plannedNode) (*plannedShard, *plannedNode) {
	for _, from := range slices.Backward(donors) {
		if len(from.shards) < len(to.shards)+2 {
			break
		}
		for _, s := range from.shards {
			if s.canMove(from, to) && s.fits(to) && p.pressure(to, s, nil) <= max(pressureShort, p.pressure(from, nil, nil)) {
				return s, from
			}
		}
	}
	return nil, nil
}

// canMove reports whether a replica may move when no repair asks for that, memory aside.
func (s *plannedShard) canMove(from, to *plannedNode) bool {
	return !s.busy && to.up && !slices.Contains(s.voters, to) && s.crowd(to, from) <= s.crowd(from, from)
}

// spreadLeaders prefers another voter where that leads two shards fewer.
func (p *planner) spreadLeaders() {
	for _, s := range p.shards {
		for i, v := range s.voters {
			if !s.busy && v.up && v.leads+2 <= s.voters[0].leads {
				s.voters[0].leads--
				v.leads++
				s.voters[0], s.voters[i] = v, s.voters[0]
				p.move(s, nil, nil)
			}
		}
	}
}

// move plans that a shard loses a voter and gets another, unless that has to wait. Either may be nil.
func (p *planner) move(s *plannedShard, from, to *plannedNode) {
	p.unfinished = true
	if to != nil {
		if to.receiving {
			return
		}
		s.voters, to.shards, to.receiving = append(s.voters, to), append(to.shards, s), true
	}
	if from != nil {
		s.voters = slices.DeleteFunc(s.voters, func(v *plannedNode) bool { return v == from })
		from.shards = slices.DeleteFunc(from.shards, func(held *plannedShard) bool { return held == s })
	}
	m := Move{Shard: s.number}
	for _, v := range s.voters {
		m.Voters = append(m.Voters, v.id)
	}
	s.busy, p.moves = true, append(p.moves, m)
}
