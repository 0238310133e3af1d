package peers

import (
	"context"
	"fmt"
	"maps"
	"time"

	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/datadir"
)

// A node that starts from an older copy of its disk has forgotten entries and votes, and its own files cannot show that.
// So each node remembers the latest [datadir.Stamp] of every other, and tells it whenever the two meet: in both
// directions when a process registers, and with each request for a report. A process registers with a node before it
// asks for its vote, and votes for none that it has not met ([Peers.HasMet]).
//
// A node that lacks such a stamp takes all its replicas for damaged. A stamp is taken only from the reply to a request
// that told the last one, so evidence is never replaced before it was heard.

// stampEvery is how often the stamps are written while they change: about as often as a file system commits anyway.
const stampEvery = 5 * time.Second

// ClusterGroup is the name of the cluster group. Healing it after a set-back has all shards healed too.
const ClusterGroup = "cluster"

// seenOf returns the last stamp of a node.
func (p *Peers) seenOf(id string) datadir.Stamp {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.seen[id]
}

func (p *Peers) noteStamp(id string, s datadir.Stamp) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.Instance == p.Document.Newest().Nodes[id].Instance && p.mu.seen[id].Before(s) {
		p.mu.seen[id] = s
	}
}

// HasMet reports whether another node has told this process which stamp of this node's data directory it has seen, if any.
func (p *Peers) HasMet(id string) bool {
	_, met := p.met.Load(id)
	return met
}

// meet acts on what another node has seen of this one. It returns an error if the process ends.
func (p *Peers) meet(id string, seen datadir.Stamp) error {
	err := p.checkStamp(id, seen)
	if err == nil {
		p.met.Store(id, true)
	}
	return err
}

func (p *Peers) checkStamp(by string, seen datadir.Stamp) error {
	if !p.Dir.Lacks(seen) {
		return nil
	}
	if p.Dir.CaughtUpAfter(seen) { // its votes have done what harm they could, and now it has what its leaders have
		f := finding.New(finding.WritesLost, "the node has started from an older copy of its data directory, and voted before node %s could tell it that the copy is outdated. "+
			"Writes that the node had confirmed may be lost", by).On(p.Self.ID).At(time.Now().Unix())
		f = f.Advise("see docs/RECOVERY.md#acknowledged-writes-are-lost")
		if p.setBack.CompareAndSwap(nil, &f) {
			p.Logger.Error(f.Message)
		}
		return nil
	}
	err := p.Dir.SetBack(seen, by, ClusterGroup)
	if err == nil && p.Life.State().IsRegistered() { // its groups may be open
		err = fmt.Errorf("%s: start the node again, so that it copies its data from the other nodes", p.Dir.Bars()[ClusterGroup].Why)
	}
	if err != nil {
		p.Fatal(err)
	}
	return err
}

// SetBackFindings returns a finding if this process has learned that the node voted while running from an older copy of
// its data directory.
func (p *Peers) SetBackFindings() []finding.Finding {
	if f := p.setBack.Load(); f != nil {
		return []finding.Finding{*f}
	}
	return nil
}

// keepStamps writes this node's stamp and the stamps of the other nodes until ctx ends. Another node's start is written at
// once.
func (p *Peers) keepStamps(ctx context.Context) {
	var commits map[string]uint64
	var written time.Time
	write := func(now bool) {
		p.mu.Lock()
		maps.DeleteFunc(p.mu.seen, func(id string, _ datadir.Stamp) bool { return !p.IsMember(id) })
		seen := maps.Clone(p.mu.seen)
		p.mu.Unlock()
		if !now && maps.EqualFunc(seen, p.Dir.Seen(), func(a, b datadir.Stamp) bool { return a.Epoch == b.Epoch }) {
			return
		}
		before := commits
		commits, written = p.Local.Commits(), time.Now()
		if err := p.Dir.Advance(seen, !maps.Equal(before, commits)); err != nil {
			p.Logger.Warn("the file by which this node recognizes outdated copies of data directories could not be written", "err", err)
		}
	}
	defer write(true)
	caughtUp := false
	wait.Every(ctx, ReportEvery, func() {
		caughtUp = caughtUp || p.Local.Report().isCaughtUp() && p.Dir.NoteCaughtUp() == nil
		write(time.Since(written) >= stampEvery)
	})
}

// isCaughtUp reports whether a node is ready, and each of its replicas has all that a leader has committed.
func (r Report) isCaughtUp() bool {
	for _, g := range r.Groups {
		if g.Behind || g.Commit == 0 {
			return false
		}
	}
	return len(r.NotReady) == 0
}
