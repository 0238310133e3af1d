package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/clock"
	"headcount/transport"
)

const (
	reportEvery    = 500 * time.Millisecond
	reportTimeout  = time.Second
	reportFreshFor = 3 * time.Second // a node counts as dead when its last report is older
	followsFor     = 2 * reportEvery // and is given no vote or leadership when it is older than this
)

// peers knows the other nodes: their addresses, what they last reported.
type peers struct {
	self      string
	transport *transport.Transport
	clock     *clock.Clock
	logger    *slog.Logger
	founders  []Addresses              // as this node's file has them
	document  func() *cluster.State    // as new as this node knows it
	own       func() report            // this node's
	commits   func() map[string]uint64 // this node's commit indexes, by group
	heard     func(report)             // another's has arrived
	told      func(*cluster.State)     // and with it a later document
	register  func(ctx context.Context, id string, p process) (other string)
	refused   func(other string) // another process runs with this node's data
	yieldTo   func(id string, theirs ancestry)
	mu        struct {
		sync.Mutex
		reports   map[string]heardReport
		moved     map[string]movedNode // by ID
		processes map[string]process   // by ID: see [Node.register]
	}
}

type heardReport struct {
	report
	at      time.Time
	reply   askedGroups
	before  map[string]groupReport // of the report before it
	commits map[string]uint64      // by group: this node's commit index when the report came
}

// askedGroups are those of the last report that this node has asked for. Of any other it cannot tell the age.
type askedGroups struct {
	asked  time.Time
	groups map[string]groupReport
}

// movedNode is a node that told this one directly that it has another address. The cluster's
// document gets that through its leader, and there may be none before the nodes find each other.
type movedNode struct {
	address string
	from    string // its address in the document; once that differs, the document is newer
}

// address returns where a node's peer port is, as far as this node knows.
func (p *peers) address(id string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, ok := p.document().Nodes[id]
	if moved, hasMoved := p.mu.moved[id]; hasMoved {
		if ok && moved.from == known.Peer {
			return moved.address, nil
		}
		delete(p.mu.moved, id)
	}
	if ok {
		return known.Peer, nil
	}
	for _, f := range p.founders { // before there is a document
		if f.ID == id {
			return f.Peer, nil
		}
	}
	return "", fmt.Errorf("node %s is not known", id)
}

// noteAddress notes where a node of this cluster says that it is.
func (p *peers) noteAddress(n cluster.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.document().Nodes[n.ID]
	if known.Instance != n.Instance {
		return // it is not in the cluster, or had another data directory when it was
	}
	if n.Peer == known.Peer {
		delete(p.mu.moved, n.ID)
	} else {
		p.mu.moved[n.ID] = movedNode{n.Peer, known.Peer}
	}
}

// instanceOf says which instance a node must have.
func (p *peers) instanceOf(id string) transport.Instance {
	i, _ := parseInstance(p.document().Nodes[id].Instance) // zero if it is not known
	return i
}

// call sends a request to a node by its ID.
func (p *peers) call(ctx context.Context, id string, kind transport.Kind, payload []byte) ([]byte, error) {
	address, err := p.address(id)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	}
	return p.transport.Call(ctx, transport.To(id, address), kind, payload)
}

// run exchanges reports until ctx ends.
func (p *peers) run(ctx context.Context) {
	var exchanges sync.WaitGroup
	defer exchanges.Wait()
	wait.Every(ctx, reportEvery, func() {
		mine := p.own()
		for _, id := range p.document().NodeIDs() {
			if id != p.self {
				exchanges.Go(func() { p.exchange(ctx, id, mine) })
			}
		}
	})
}

var groupsSeed = maphash.MakeSeed()

func mustJSON(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("node: a report that is not JSON: %v", err)) // only plain types in it
	}
	return b
}

func (p *peers) exchange(ctx context.Context, id string, mine report) {
	had, heard := p.latest(id)
	if heard && p.document().IsPlaced() && !mine.Stopping {
		mine = report{Node: mine.Node, Instance: mine.Instance, Process: mine.Process, Peer: mine.Peer, GroupsSum: max(had.GroupsSum, 1)}
	}
	mine.Revision = p.document().Revision
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	asked, sent := time.Now(), p.clock.Read()
	reply, err := p.call(ctx, id, kindReport, mustJSON(mine))
	if errors.Is(err, syscall.ECONNREFUSED) { // its process has ended
		p.forget(id)
	}
	if err != nil {
		p.logger.Debug("no report", "node", id, "err", err)
		return
	}
	var theirs report
	if err := json.Unmarshal(reply, &theirs); err != nil || theirs.Node != id {
		p.logger.Warn("a report that cannot be read", "from", id, "err", err)
		return
	}
	p.yieldTo(id, theirs.ancestry)
	if theirs.Other != "" {
		p.refused(theirs.Other)
		return
	}
	if theirs.Groups == nil {
		theirs.Groups = had.Groups
	}
	p.clock.Heard(id, theirs.Report, sent, p.clock.Read())
	if theirs.Document != nil {
		p.told(theirs.Document)
	}
	p.note(theirs, asked)
}

// answer serves kindReport.
func (p *peers) answer(ctx context.Context, payload []byte) ([]byte, error) {
	var theirs report
	if err := json.Unmarshal(payload, &theirs); err != nil {
		return nil, fmt.Errorf("report: %w", err)
	}
	other := ""
	if theirs.Process != "" {
		other = p.register(ctx, theirs.Node, process{theirs.Process, true, theirs.Instance, theirs.Peer})
	}
	if other == "" && theirs.GroupsSum == 0 {
		p.note(theirs, time.Time{})
	}
	mine := p.own()
	mine.Other = other
	if document := p.document(); theirs.Revision != 0 && theirs.Revision < document.Revision {
		mine.Document = document
	}
	if theirs.GroupsSum != 0 {
		if mine.GroupsSum = maphash.Bytes(groupsSeed, mustJSON(mine.Groups)); mine.GroupsSum == theirs.GroupsSum {
			mine.Groups = nil
		}
	}
	return json.Marshal(mine)
}

// processOf returns the process that is registered as a node.
func (p *peers) processOf(id string) process {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.processes[id]
}

// setProcess registers a process in the place of another, if that is still registered.
func (p *peers) setProcess(id string, old, now process) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.processes[id] != old {
		return false
	}
	p.mu.processes[id] = now
	return true
}

// note keeps a report. asked is zero for one that came unasked.
func (p *peers) note(r report, asked time.Time) {
	if known := p.document().Nodes[r.Node]; known.Instance != r.Instance {
		return // it is not in the cluster, or had another data directory when it was
	}
	commits := p.commits()
	p.mu.Lock()
	last := p.mu.reports[r.Node]
	if asked.After(last.reply.asked) {
		last.reply = askedGroups{asked, r.Groups}
	}
	if r.Stopping {
		delete(p.mu.reports, r.Node)
	} else {
		p.mu.reports[r.Node] = heardReport{report: r, at: time.Now(), reply: last.reply, before: last.Groups, commits: commits}
	}
	p.mu.Unlock()
	p.heard(r)
}

// forget drops what a node has reported.
func (p *peers) forget(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.mu.reports, id)
}

// latest returns a node's last report, if it is fresh.
func (p *peers) latest(id string) (report, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, ok := p.mu.reports[id]
	return r.report, ok && time.Since(r.at) < reportFreshFor
}

// group returns what a node has reported of a group lately, and when it was asked.
func (p *peers) group(id, name string) (_ groupReport, asked time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.mu.reports[id].reply
	if time.Since(r.asked) >= reportFreshFor {
		return groupReport{}, asked, false
	}
	g, ok := r.groups[name]
	return g, r.asked, ok
}

// follows reports whether a node's replica follows the log of a group that this node leads: it has applied an entry,
// and either all that was committed when it reported, or nearly all and more than the time before.
func (p *peers) follows(id, group string, entry uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.mu.reports[id]
	applied, committed := r.Groups[group].Applied, r.commits[group]
	return time.Since(r.at) < followsFor && applied >= max(entry, 1) &&
		(applied >= committed || applied+caughtUpEntries >= committed && applied > r.before[group].Applied)
}

// alive reports whether a node was heard lately. A node always hears itself.
func (p *peers) alive(id string) bool {
	_, ok := p.latest(id)
	return ok || id == p.self
}
