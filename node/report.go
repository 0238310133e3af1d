package node

import (
	"strings"
	"time"

	"headcount/cluster"
	"headcount/node/internal/clock"
	"headcount/raftgroup"
)

// report is what a node says of itself to the others, twice a second. It is for
// status pages, for knowing who is alive and caught up ([progress]), and for spreading the document.
// What is committed never rests on it.
type report struct {
	clock.Report
	ancestry
	Notices
	Node     string                 `json:"node"`
	Instance string                 `json:"instance"`
	Version  int                    `json:"version,omitempty"` // see [report.version]
	Release  string                 `json:"release,omitempty"` // of the program
	Process  string                 `json:"process,omitempty"` // see [process]
	Peer     string                 `json:"peer,omitempty"`
	Other    string                 `json:"other,omitempty"`    // in a reply: where another process runs with the data of the one that asks
	Stopping bool                   `json:"stopping,omitempty"` // take it for dead: it is handing over what it leads
	NotReady []string               `json:"notReady,omitempty"` // why it cannot serve
	Groups   map[string]groupReport `json:"groups,omitempty"`   // by name

	// GroupsSum stands for Groups. A request that has it is no report, and only says who asks and which groups it has
	// of the other node. The reply leaves them out if they are the same: that is most of what idle shards cost.
	GroupsSum uint64 `json:"groupsSum,omitempty"`

	// A request has the Revision of the sender's document. If that is outdated, the reply has the Document.
	Revision uint64         `json:"revision,omitempty"`
	Document *cluster.State `json:"document,omitempty"`

	Zone        string        `json:"zone,omitempty"`
	MemoryLimit int64         `json:"memoryLimit,omitempty"`
	LogTime     time.Duration `json:"logTime,omitempty"` // see [Node.logTime]
}

type groupReport struct {
	Role     raftgroup.Role `json:"role"`
	Term     uint64         `json:"term"`
	Applied  uint64         `json:"applied"` // of any kind of entry
	Commit   uint64         `json:"commit"`
	Servers  []string       `json:"servers,omitempty"` // of the configuration; from leaders, while it is not being changed
	Settled  bool           `json:"settled,omitempty"` // the replica has all that was committed before it led; from shard leaders
	Replica  *Replica       `json:"replica,omitempty"`
	Shared   *digestAt      `json:"shared,omitempty"` // see [digests]
	Copied   *Copied        `json:"copied,omitempty"` // from shard leaders
	Kept     uint64         `json:"kept,omitempty"`   // see [replica.kept]
	LastTick int64          `json:"lastTick,omitempty"`
	Command  uint64         `json:"command,omitempty"` // the last that is committed
	Behind   bool           `json:"behind,omitempty"`  // the replica is older than behindMax
}

// isCurrent reports whether this is of a shard's leader that others may measure themselves against.
func (g groupReport) isCurrent() bool {
	return g.Role == raftgroup.Leader && g.Settled && g.Replica != nil && !g.Behind
}

// isFitVoter reports whether this is of a replica that votes and has caught up.
func (g groupReport) isFitVoter() bool {
	return (g.Role == raftgroup.Leader || g.Role == raftgroup.Follower) && !g.Behind
}

// report says what this node is and has.
func (n *Node) report() report {
	r := report{Report: n.clock.Report(), Node: n.options.Self.ID, Instance: n.who.Instance, Groups: make(map[string]groupReport)}
	r.Version, r.Process, r.Peer = version, n.process, n.options.Self.Peer
	r.Release, r.Zone = n.options.Release, n.options.Zone
	if n.options.Notices != nil {
		r.Notices = n.options.Notices()
	}
	if keys := n.settingsNotInForce(); len(keys) > 0 {
		r.Warnings = append(r.Warnings, "its cluster.yml has other values than the cluster for "+strings.Join(keys, ", "))
	}
	for _, f := range n.invited() {
		r.Warnings = append(r.Warnings, f.ID+" of its cluster.yml has not joined yet: start it with an empty data directory")
	}
	if full := n.memory.full.Load(); full != nil {
		r.Warnings = append(r.Warnings, full.Reason)
	}
	r.Warnings = append(r.Warnings, n.detourWarnings()...)
	r.ancestry, r.MemoryLimit = n.ancestry(), n.options.MemoryLimit
	r.Stopping, r.LogTime = n.stopping.Load(), n.logTime()
	reasons, warnings := n.assess()
	r.NotReady, r.Warnings = reasons, append(r.Warnings, warnings...)
	if n.retiring.Load() {
		r.NotReady = append(r.NotReady, "it is stopping")
	}
	r.Groups[n.group.Name()] = reportGroup(n.group)
	if c := n.core.Load(); c != nil {
		for _, replica := range c.replicas() {
			settled := replica.settled.Load() != 0 // before its status is taken
			g := reportGroup(replica.group)
			g.Settled, g.Shared = settled, replica.digests.shared.Load()
			g.Command, g.Behind = replica.lastCommand(), replica.age() > behindMax
			status, copied, lastTick := replica.status(g.Role)
			if status.Index < g.Command { // Raft counts what it has queued for the machine
				g.Applied = status.Index
			}
			g.Replica, g.LastTick, g.Kept = &status, lastTick, replica.kept.Load()
			if g.Role == raftgroup.Leader {
				switch {
				case n.options.CopyFailure != nil:
					copied.PostgresFailure = n.options.CopyFailure(replica.shard)
				case copied.OutboxRows > 0:
					copied.PostgresFailure = "node " + r.Node + " leads the shard and has no PostgreSQL URL"
				}
				g.Copied = &copied
			}
			r.Groups[replica.group.Name()] = g
		}
	}
	return r
}

// commits returns the commit index of each group.
func (n *Node) commits() map[string]uint64 {
	commits := make(map[string]uint64)
	for _, g := range n.groups() {
		commits[g.Name()] = g.CommitIndex()
	}
	return commits
}

func reportGroup(g *raftgroup.Group) groupReport {
	s := g.Status()
	r := groupReport{Role: s.Role, Term: s.Term, Applied: s.Applied, Commit: s.Committed}
	if s.ServersCommitted {
		r.Servers = []string{}
		for _, server := range s.Servers {
			r.Servers = append(r.Servers, string(server.ID))
		}
	}
	return r
}
