package peers

import (
	"slices"
	"time"

	"headcount/raftgroup"
)

// caughtUpEntries is how far a nonvoter may lag when it becomes a voter: the
// entries it lacks then delay a commit that needs it by no more than a moment.
const caughtUpEntries = 64

// Forget drops what a node has reported.
func (p *Peers) Forget(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.mu.reports, id)
}

// Latest returns a node's last report, if it is fresh.
func (p *Peers) Latest(id string) (Report, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, ok := p.mu.reports[id]
	return r.Report, ok && time.Since(r.at) < ReportFreshFor
}

// ReportOf returns the latest report of any node, this one included.
func (p *Peers) ReportOf(id string) (Report, bool) {
	if id == p.Self.ID {
		return p.own(), true
	}
	return p.Latest(id)
}

// Group returns what a node has reported of a group lately, and when it was asked.
func (p *Peers) Group(id, name string) (_ GroupReport, asked time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.mu.reports[id].reply
	if time.Since(r.asked) >= ReportFreshFor {
		return GroupReport{}, asked, false
	}
	g, ok := r.groups[name]
	return g, r.asked, ok
}

// Follows reports whether a node's replica keeps up with the log of a group that this node leads. The replica must have
// applied at least one entry. It must also have applied all entries that were committed when it reported, or else nearly
// all of them and more than at its previous report.
func (p *Peers) Follows(id, group string, entry uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.mu.reports[id]
	applied, committed := r.Groups[group].Applied, r.commits[group]
	return time.Since(r.at) < followsFor && applied >= max(entry, 1) &&
		(applied >= committed || applied+caughtUpEntries >= committed && applied > r.before[group].Applied)
}

// Alive reports whether a node was heard lately. A node always hears itself.
func (p *Peers) Alive(id string) bool {
	_, ok := p.Latest(id)
	return ok || id == p.Self.ID
}

// Missing returns the nodes among ids that were not heard lately.
func (p *Peers) Missing(ids []string) []string { return slices.DeleteFunc(slices.Clone(ids), p.Alive) }

// Leader returns the recent report of a group's leader, if that is one of the nodes in among, and when the leader was asked.
func (p *Peers) Leader(group string, among []string) (leader GroupReport, asked time.Time, ok bool) {
	for _, id := range among {
		if g, at, heard := p.Group(id, group); heard && g.Role == raftgroup.Leader && g.Term >= leader.Term {
			leader, asked, ok = g, at, true
		}
	}
	return leader, asked, ok
}

// Kept returns the [GroupReport.Kept] of a node's last report.
func (p *Peers) Kept(id, group string) uint64 {
	r, _ := p.Latest(id)
	return r.Groups[group].Kept
}
