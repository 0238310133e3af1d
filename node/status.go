package node

import (
	"slices"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/resync"
	"headcount/node/internal/topology"
	"headcount/raftgroup"
)

// Status is what GET /cluster shows. Times are Unix seconds. What it says of other
// nodes is as old as their last report, peers.ReportEvery as a rule; what it says of the
// answering node's own replicas is exact, index and digest taken together.
type Status struct {
	Cluster    ClusterStatus     `json:"cluster"`
	AnsweredBy string            `json:"answeredBy"`
	Findings   []Finding         `json:"findings"` // all that is wrong, the worst first
	Nodes      []NodeStatus      `json:"nodes"`
	Shards     []ShardStatus     `json:"shards"`
	Tick       TickStatus        `json:"tick"`
	Copy       CopyStatus        `json:"copy,omitzero"`       // if the cluster copies to PostgreSQL
	Postgres   any               `json:"postgres,omitempty"`  // filled in by who knows
	Settings   map[string]string `json:"settings,omitempty"`  // the same; by their keys in cluster.yml
	Warnings   []string          `json:"warnings,omitempty"`  // what is wrong with the clocks, or with the whole cluster
	Placement  []string          `json:"placement,omitempty"` // and with where the shards are

	PlacementSegments []string `json:"-"` // the titles in Placement, which some tokens may not see
}

// Finding is one thing that is wrong with the cluster.
type Finding = finding.Finding

// ClusterStatus is the cluster as a whole.
type ClusterStatus struct {
	Name               string `json:"name"`
	Incarnation        string `json:"incarnation"`
	Shards             int    `json:"shards"`
	BucketWidthSeconds int64  `json:"bucketWidthSeconds"`
	Leader             string `json:"leader"`   // of the cluster group
	Diverged           int64  `json:"diverged"` // times that a replica's digest differed
	Version            int    `json:"version"`  // that all nodes have
}

// NodeStatus is one node.
type NodeStatus struct {
	ID            string            `json:"id"`
	HTTP          string            `json:"http"`
	Peer          string            `json:"peer"`
	Gossip        string            `json:"gossip"`
	State         cluster.NodeState `json:"state"`
	Zone          string            `json:"zone,omitempty"`
	Silent        bool              `json:"silent,omitempty"`   // for cluster.replace_after
	Drained       bool              `json:"drained,omitempty"`  // see [Node.SetDrained]
	Release       string            `json:"release,omitempty"`  // of its program
	Version       int               `json:"version,omitempty"`  // of its messages and log entries; 0: it was not heard lately
	Alive         bool              `json:"alive"`              // it reported lately
	Gossips       bool              `json:"gossips"`            // gossip believes it alive
	ClockOffsetMs int64             `json:"clockOffsetMs"`      // ahead of the cluster's time
	NotReady      []string          `json:"notReady,omitempty"` // why clients should use other nodes
	Vitals        *Vitals           `json:"vitals,omitempty"`   // nil: it is dead, of an older release, or has only just started
	Notices
}

// ShardStatus is one shard.
type ShardStatus struct {
	Shard  int    `json:"shard"`
	Leader string `json:"leader"`
	Term   uint64 `json:"term"`
	Copied
	Watermark int64     `json:"watermark"`
	LastTick  int64     `json:"lastTick"`
	Replicas  []Replica `json:"replicas"`

	Voters    []string `json:"voters"` // see [cluster.Shard]
	Arriving  []string `json:"arriving,omitempty"`
	Departing []string `json:"departing,omitempty"`
	New       bool     `json:"new,omitempty"`
	Splitting bool     `json:"splitting,omitempty"` // its replicas prepare a split
}

// Copied is how far PostgreSQL has a shard, as its leader knows.
type Copied = peers.Copied

// Replica is one shard's copy on one node.
type Replica = peers.Replica

// TickStatus is the schedule.
type TickStatus struct {
	Schedule string `json:"schedule"`
	TimeZone string `json:"timeZone"`
	Last     int64  `json:"last"` // of the shard that is furthest behind; 0 before the first
	Next     int64  `json:"next"`
}

// Status describes the cluster as this node sees it.
func (n *Node) Status() Status {
	state := n.document.Newest()
	s := Status{
		Cluster:    ClusterStatus{Name: n.options.Cluster, Diverged: n.diverged.Load()},
		AnsweredBy: n.options.Self.ID,
		Findings:   n.health.Findings(state),
		Nodes:      []NodeStatus{},
		Shards:     []ShardStatus{},
		Tick:       TickStatus{Schedule: state.Settings.TickSchedule, TimeZone: state.Settings.TickTimeZone},
	}
	if state.Birth == nil || !n.life.State().IsOpen() {
		return s
	}
	s.Cluster.Leader, _ = n.groups.Cluster().Leader()
	s.Cluster.Incarnation = state.Birth.Incarnation
	s.Cluster.Shards = state.ShardCount()
	s.Cluster.BucketWidthSeconds = state.Birth.BucketSeconds
	s.Cluster.Version = n.peers.LowestVersion()
	gossiping := n.options.Gossip.Alive()
	clocks := n.clock.Problems(state)
	s.Warnings = append(clocks.All(), finding.Texts(resync.Findings(state))...)
	if state.IsPlaced() {
		found := topology.PlacementFindings(state, n.peers.Missing(state.NodeIDs()), nil, n.capacity.PresentRoom)
		for _, f := range found {
			if f.Code != finding.NodeDrained { // a drain moves no replica
				s.Placement = append(s.Placement, f.String())
				s.PlacementSegments = append(s.PlacementSegments, f.Segments...)
			}
		}
	}
	s.Placement = append(s.Placement, finding.Texts(n.capacity.SplitFindings())...)
	reports := n.health.Reports(state)
	for _, id := range state.NodeIDs() {
		known := state.Nodes[id]
		heardVersion := 0
		if r, ok := reports[id]; ok {
			heardVersion = r.Understands()
		}
		s.Nodes = append(s.Nodes, NodeStatus{
			ID: id, HTTP: known.HTTP, Peer: known.Peer, Gossip: known.Gossip, State: known.State, Zone: known.Zone, Silent: known.Silent,
			Release: reports[id].Release, Version: heardVersion, Notices: reports[id].Notices,
			Alive: n.peers.Alive(id), Gossips: gossiping[id], ClockOffsetMs: clocks.Ahead[id].Milliseconds(), NotReady: whyNotReady(reports[id]),
			Vitals: reports[id].Vitals, Drained: known.Drained,
		})
	}
	for shard := range state.ShardCount() {
		one := n.shardStatus(state, shard, reports)
		s.Shards = append(s.Shards, one)
		if shard == 0 || one.LastTick < s.Tick.Last {
			s.Tick.Last = one.LastTick
		}
	}
	if state.Settings.OutboxBytesMax > 0 {
		s.Copy = copyStatus(s.Shards)
		s.Copy.CheckedAt, s.Copy.EqualAt = state.Copy.Check.At, state.Copy.Check.EqualAt
		s.Copy.Rows, s.Copy.ExpiredRows = state.Copy.Check.Rows, state.Copy.Check.ExpiredRows
	}
	if s.Tick.Last == state.Birth.At {
		s.Tick.Last = 0
	}
	if schedule := n.currentSchedule(); schedule != nil {
		s.Tick.Next = schedule.Next(n.clock.Time()).Unix()
	}
	return s
}

// whyNotReady returns the reasons that [Node.Ready] gives on the node that reports, if enough others are ready.
func whyNotReady(r peers.Report) []string {
	if r.Fitness.Unready == "" {
		return r.NotReady
	}
	return append(slices.Clip(r.NotReady), r.Fitness.Unready)
}

func (n *Node) shardStatus(state *cluster.State, shard int, reports map[string]peers.Report) ShardStatus {
	placed := state.Shard(shard)
	s := ShardStatus{Shard: shard, Replicas: []Replica{}, Voters: placed.Voters, Arriving: placed.Arriving, Departing: placed.Departing, New: placed.New}
	s.Splitting = state.IsPreparing(shard)
	name := groups.ShardName(uint32(shard))
	var furthest uint64
	for _, id := range state.NodeIDs() {
		g, ok := reports[id].Groups[name]
		if !ok || g.Replica == nil {
			continue
		}
		furthest = max(furthest, g.Replica.Index)
		s.Replicas = append(s.Replicas, *g.Replica)
		if g.Role == raftgroup.Leader && g.Term >= s.Term {
			s.Leader, s.Term, s.Watermark, s.LastTick = id, g.Term, g.Replica.Watermark, g.LastTick
			if g.Copied != nil {
				s.Copied = *g.Copied
			}
		}
	}
	for i := range s.Replicas {
		s.Replicas[i].Lag = furthest - s.Replicas[i].Index
	}
	return s
}

// Vitals are how hard a node works, and how much room it has left.
type Vitals = peers.Vitals
