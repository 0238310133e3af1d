package systemtest

import (
	"context"
	"net/http"
	"sync"
	"time"

	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
)

// A nightFault says what it needs. Its run begins with the old list, and calls [night.reach].
type nightFault struct {
	run       func(*night)
	nodes     int // 0: one
	ownServer bool
	wired     bool // links can be cut
	noWindow  bool
	loses     bool // acknowledged writes, so no ListWatch can judge it
}

var nightFaults = map[string]nightFault{
	"kill":      {run: atStep((*night).killLeader), nodes: 3},
	"frozen":    {run: atStep((*night).freezeLeader), nodes: 3},
	"cut":       {run: atStep((*night).cutLink), nodes: 3, wired: true},
	"split":     {run: atStep((*night).split), nodes: 3},
	"lost-disk": {run: atStep((*night).loseDisk), nodes: 3},
	"memory":    {run: atStep((*night).fillMemory)},
	"newer":     {run: atStep((*night).importNewer)},
	"emptied":   {run: atStep((*night).empty)},
	"abandoned": {run: (*night).abandon},
	"restart":   {run: atStep((*night).restartPostgres), ownServer: true},

	"recover":          {run: atStep((*night).loseMajority), nodes: 3, loses: true},
	"recover-late":     {run: backToStep((*night).saveSurvivor), loses: true},
	"restore":          {run: backFromStep((*night).saveBackup), loses: true},
	"restore-late":     {run: backToStep((*night).saveBackup), loses: true},
	"older-disks":      {run: backFromStep((*night).saveDisks), loses: true},
	"older-disks-late": {run: backToStep((*night).saveDisks), loses: true},
	"from-postgres":    {run: backFromStep((*night).saveNothing), loses: true},
	"both-late":        {run: backToStep((*night).saveBoth), loses: true},

	"physical":        {run: backFromStep(func(n *night) func() { return n.server.BackUp() }), ownServer: true},
	"failover-late":   {run: backToStep(func(n *night) func() { return n.server.Standby(0) }), ownServer: true},
	"dump":            {run: backFromStep((*night).saveDump)},
	"dump-late":       {run: backToStep((*night).saveDump)},
	"empty-database":  {run: atStep((*night).emptyDatabase)},
	"gap":             {run: backFromStep((*night).gapWrittenAgain), noWindow: true, loses: true},
	"gap-late":        {run: backToStep((*night).gapWrittenAgain), noWindow: true, loses: true},
	"gap-forced":      {run: backFromStep((*night).gapForced), noWindow: true, loses: true},
	"gap-forced-late": {run: backToStep((*night).gapForced), noWindow: true, loses: true},
	"gap-undone-late": {run: backToStep((*night).gapUndone), noWindow: true, loses: true},
}

func atStep(strike func(*night)) func(*night) {
	return func(n *night) {
		n.reach()
		strike(n)
	}
}

// leader returns the node that has the next step to take, and turns the clients to another.
func (n *night) leader() *harness.Node {
	leader := n.LeaderOf(0)
	if n.step.copy == "" {
		leader = n.ByID(n.WaitLed(2).Cluster.Leader)
	}
	n.Nodes = append(harness.AllBut(n.Nodes, leader), leader)
	n.gate.node.Store(n.Nodes[0])
	return leader
}

func (n *night) killLeader() {
	leader := n.leader()
	n.Kill(leader)
	n.complete()
	n.Start(leader)
	n.WaitReady(leader)
}

// freezeLeader lets it wake when others have done its work.
func (n *night) freezeLeader() {
	leader := n.leader()
	n.Pause(leader)
	n.complete()
	n.Resume(leader)
	n.WaitReady(leader)
}

// cutLink parts the leader from the clients' node.
func (n *night) cutLink() {
	leader := n.leader()
	n.network.Set(leader.Host, n.Nodes[0].Host, netns.Cut)
	n.network.Set(n.Nodes[0].Host, leader.Host, netns.Cut)
	n.complete()
	n.network.Heal()
}

func (n *night) loseDisk() {
	leader := n.leader()
	n.Kill(leader)
	n.meddle()
	leader.Data = n.t.TempDir()
	n.Start(leader)
	n.insist("leave", "--force", leader.ID)
	n.insist("join", leader.ID, leader.Peer)
	n.WaitReady(leader)
}

// split wants erasures and other segments to be copied, though no comparison of the lists can end.
func (n *night) split() {
	n.run("split").Want(n.t, 0, "3 shards")
	n.meddle()
	n.stall(`OLD.aside #> '{jobs,0,steps}' = '1' AND NEW.aside #> '{jobs,0,steps}' IS DISTINCT FROM '1'`)
	n.put("other", "30d", numberedUsers(0, 30)...)
	n.awaitTrue(`count(*) = 30 FROM users WHERE segment = 'other'`)
	harness.Eventually(n.t, time.Minute, "the erasures", n.checkErased)
}

// fillMemory lowers the limit, which is quicker than to fill it. The import must end meanwhile, and users can still leave.
func (n *night) fillMemory() {
	restartWith := func(more string) {
		n.Kill(n.Nodes...)
		n.Settings.More = more
		n.StartAll()
	}
	roomy := n.Settings.More
	restartWith(roomy + "write: {memory_bytes_max: 4KiB}\n")
	n.AwaitFinding(finding.MemoryFull, "n1")
	n.meddleWithout("add")
	n.release()
	n.awaitNoDraft()
	if n.step.request > 0 {
		n.endsUpload("memory is short")
	}
	n.awaitImport()
	n.judge()
	restartWith(roomy)
	n.WaitReady(n.Nodes...)
}

func (n *night) importNewer() {
	newer := numberedUsers(200, 600)
	n.overtake(newer, func() { n.replaceWith("vip", newer) })
}

func (n *night) empty() {
	n.overtake(nil, func() { n.await(http.MethodDelete, "/segments/vip", "", http.StatusOK, "") })
}

func (n *night) overtake(list []string, do func()) {
	n.releaseShard()
	do()
	n.endsUpload("or replaced with a newer list")
	n.awaitImport()
	n.beginAnew(list)
}

// abandon kills the import, whose short lease the test has renewed until then.
func (n *night) abandon() {
	n.gate.shortLease.Store(true)
	alive, stop := context.WithCancel(n.t.Context())
	var renewing sync.WaitGroup
	defer renewing.Wait()
	defer stop()
	renewing.Go(func() {
		wait.Every(alive, harness.PollEvery, func() {
			if id := n.gate.upload.Load(); id != nil {
				_ = n.client.ResumeUpload(*id).Renew(alive) // the import may have ended it
			}
		})
	})
	n.reach()
	n.importer.Kill()
	n.importEnded, n.lists = true, [][]string{newList}
	if n.step.request > 0 {
		n.lists = [][]string{oldList}
	}
}

func (n *night) restartPostgres() {
	n.server.Kill()
	n.server.Start()
}
