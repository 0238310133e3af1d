package cluster

import (
	"slices"

	"headcount/internal/config"
)

// The bounds of a cluster. A version names every shard in one HTTP header.
const (
	ShardsMax = 64
	NodesMax  = config.NodesMax
)

// Shard says where a shard is, and where it is going. Its slices are never written.
type Shard struct {
	Voters    []string `json:"voters"`              // once the move is over; the preferred leader first
	Arriving  []string `json:"arriving,omitempty"`  // the Voters that may not vote yet
	Departing []string `json:"departing,omitempty"` // former voters, which may still be in the group
	Revision  uint64   `json:"revision"`            // of the document in which Voters was set
	// New says that the group may have committed nothing yet. It does not move then, nor does its parent.
	New    bool  `json:"new,omitempty"`
	Parent int   `json:"parent,omitempty"` // the shard that it was split from, unless it is one of Birth.Shards
	Fence  Fence `json:"fence,omitzero"`
}

// Fence is an entry that a shard has committed after its last move.
type Fence struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Move gives a shard other voters, or another preferred leader.
type Move struct {
	Shard  int      `json:"shard"`
	Voters []string `json:"voters"`
}

// Settled is the command that records that a shard's Raft group has the configuration of a [Shard.Revision].
type Settled struct {
	Shard    int    `json:"shard"`
	Revision uint64 `json:"revision"`
	Fence    Fence  `json:"fence"`
}

// Split divides a shard. The command names the new shard, so that a repeated command is refused.
type Split struct {
	Parent int `json:"parent"`
	Child  int `json:"child"`
}

// IsMoving reports whether the group's configuration may differ from Voters.
func (s Shard) IsMoving() bool { return len(s.Arriving)+len(s.Departing) > 0 }

// Nodes lists the nodes that have a replica of the shard.
func (s Shard) Nodes() []string { return slices.Concat(s.Voters, s.Departing) }

// IsOn reports whether a node has a replica.
func (s Shard) IsOn(id string) bool {
	return slices.Contains(s.Voters, id) || slices.Contains(s.Departing, id)
}

// StaysOn reports whether a node has a replica that neither arrives nor departs.
func (s Shard) StaysOn(id string) bool {
	return slices.Contains(s.Voters, id) && !slices.Contains(s.Arriving, id)
}

// IsPlaced reports whether the document has a placement. Only a cluster that release 0.1.0 has created lacks one, and
// gets it before a node opens its shards.
func (s *State) IsPlaced() bool { return s.Shards != nil }

// ShardCount returns how many shards there are, once the cluster is created.
func (s *State) ShardCount() int { return max(len(s.Shards), s.Birth.Shards) }

// Shard returns the placement of the shard with this number.
func (s *State) Shard(number int) Shard {
	if s.IsPlaced() {
		return s.Shards[number]
	}
	return Shard{Voters: Place(s.Nodes, s.Birth.Shards)[number], Departing: s.nodesThatAre(Leaving)}
}

func (s *State) nodesThatAre(state NodeState) (ids []string) {
	for _, id := range s.NodeIDs() {
		if s.Nodes[id].State == state {
			ids = append(ids, id)
		}
	}
	return ids
}

// Splitting returns the split that is under way, if there is one.
func (s *State) Splitting() (_ Split, ok bool) {
	if last := len(s.Shards) - 1; last > 0 && last >= s.Birth.Shards && s.Shards[last].New {
		return Split{s.Shards[last].Parent, last}, true
	}
	return Split{}, false
}

// IsPreparing reports whether the replicas of a shard are to get ready for a split.
func (s *State) IsPreparing(shard int) bool { return s.Preparing != nil && s.Preparing.Parent == shard }

// Children lists, by shard, the shards that were split from it, in order.
func (s *State) Children() [][]int {
	children := make([][]int, s.ShardCount())
	for child := s.Birth.Shards; child < len(s.Shards); child++ {
		parent := s.Shards[child].Parent
		children[parent] = append(children[parent], child)
	}
	return children
}

// Halvings returns, by shard, how many splits its users have gone through.
func (s *State) Halvings() []int {
	halved := make([]int, s.ShardCount())
	for child := s.Birth.Shards; child < len(s.Shards); child++ {
		halved[s.Shards[child].Parent]++
		halved[child] = halved[s.Shards[child].Parent]
	}
	return halved
}

// Widest returns the first of the shards with the largest fraction of the users.
func (s *State) Widest() int {
	halved := s.Halvings()
	return slices.Index(halved, slices.Min(halved))
}

// isPinned reports whether a shard must stay where it is.
func (s *State) isPinned(shard int) bool {
	split, splitting := s.Splitting()
	return s.Shards[shard].New || splitting && split.Parent == shard || s.IsPreparing(shard)
}

// CanSplit reports whether a split of a shard would be accepted now.
func (s *State) CanSplit(shard int) bool {
	_, splitting := s.Splitting()
	return !splitting && s.Preparing == nil && shard >= 0 && shard < len(s.Shards) && len(s.Shards) < ShardsMax &&
		!s.Shards[shard].New && !s.Shards[shard].IsMoving()
}

// UnplacedReplicas returns the cluster.replicas under which a cluster without a placement keeps every replica. It is no less
// than the default, so that a smaller cluster still gains replicas when nodes join.
func (s *State) UnplacedReplicas(byDefault int) int {
	return max(len(s.Nodes)-len(s.nodesThatAre(Leaving)), byDefault)
}

// adoptPlacement writes down where the shards of a cluster without a placement are.
func (s *State) adoptPlacement() {
	shards := make([]Shard, s.Birth.Shards)
	for i := range shards {
		shards[i] = s.Shard(i)
		shards[i].Arriving = s.nodesThatAre(Joining)
	}
	s.Shards = shards
}

func (s *State) move(m Move) error {
	if m.Shard < 0 || m.Shard >= len(s.Shards) || s.isPinned(m.Shard) || len(m.Voters) == 0 {
		return refuse("shard %d cannot move now", m.Shard)
	}
	if i := slices.IndexFunc(m.Voters, func(id string) bool { return s.Nodes[id].ID == "" }); i >= 0 {
		return refuse("node %s is not known", m.Voters[i])
	}
	old, shard := s.Shards[m.Shard], &s.Shards[m.Shard]
	shard.Voters, shard.Revision = m.Voters, s.Revision+1
	shard.Arriving = slices.DeleteFunc(slices.Clone(m.Voters), old.StaysOn)
	shard.Departing = slices.DeleteFunc(old.Nodes(), func(id string) bool { return slices.Contains(m.Voters, id) })
	return nil
}

func (s *State) settle(done Settled) error {
	if done.Shard < 0 || done.Shard >= len(s.Shards) || s.Shards[done.Shard].Revision != done.Revision {
		return refuse("the placement of shard %d has changed", done.Shard)
	}
	shard := &s.Shards[done.Shard]
	shard.Arriving, shard.Departing, shard.New, shard.Fence = nil, nil, false, done.Fence
	return nil
}

func (s *State) prepare(c Split) error {
	if c.Child != len(s.Shards) || !s.CanSplit(c.Parent) {
		return refuse("shard %d cannot split now", c.Parent)
	}
	s.Preparing, s.PreparesSplits = &c, true
	return nil
}

func (s *State) splitPrepared(c Split) error {
	if s.Preparing == nil || *s.Preparing != c {
		return refuse("shard %d is not preparing to split off shard %d", c.Parent, c.Child)
	}
	s.Preparing = nil
	return s.split(c)
}

func (s *State) split(c Split) error {
	if c.Child != len(s.Shards) || !s.CanSplit(c.Parent) {
		return refuse("shard %d cannot split now", c.Parent)
	}
	s.Shards = append(s.Shards, Shard{Voters: s.Shards[c.Parent].Voters, Revision: s.Revision + 1, New: true, Parent: c.Parent})
	return nil
}
