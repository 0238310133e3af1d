package raftgroup

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/logstore"
	"headcount/raftgroup/internal/rafttest"
)

// startWithDisks starts a group whose replicas' disks can be blocked. A log consults its journal in
// the middle of each append, before the sync, and these journals then wait for a lock.
func startWithDisks(t *testing.T, n int) *replicas {
	t.Helper()
	g := noReplicas(t, testLogger(t))
	for i := range n {
		o, lock := g.options(fmt.Sprint("n", i+1)), new(sync.Mutex)
		var err error
		o.Host, err = OpenHost(HostOptions{Dir: o.Dir, Transport: o.Transport, Address: o.Address})
		must(t, err)
		o.Host.journal, err = logstore.OpenJournal(o.Dir, func(int) bool {
			lock.Lock()
			defer lock.Unlock()
			return false
		})
		must(t, err)
		g.all = append(g.all, g.run(o))
		g.all[i].disk = lock
	}
	g.bootstrap()
	return g
}

// blockDisk keeps a replica's appends from being synced, until release is called.
func (r *replica) blockDisk(t *testing.T) (release func()) {
	r.disk.Lock()
	release = sync.OnceFunc(r.disk.Unlock)
	t.Cleanup(release) // before the group is closed, which would wait for it
	return release
}

func bounds(log raft.LogStore) (first, last uint64, err error) {
	if first, err = log.FirstIndex(); err == nil {
		last, err = log.LastIndex()
	}
	return first, last, err
}

// blockedApply proposes an entry that the leader's disk does not take, and returns when Raft
// believes nevertheless that it is committed; before is the last entry before it.
func blockedApply(t *testing.T, leader *replica) (release func(), applied chan error, before uint64) {
	t.Helper()
	release = leader.blockDisk(t)
	before = leader.LastIndex()
	applied = leader.applyAside("bob")
	rafttest.Eventually(t, "Raft to take the entry for committed", func() bool { return leader.CommitIndex() > before })
	return release, applied, before
}

// A leader whose disk is slow has its followers write an entry, and Raft believes that it is
// committed. Nobody may act on that: were the leader to end now, no majority would have it.
func TestNothingIsAppliedBeforeTheLeaderHasWrittenIt(t *testing.T) {
	t.Parallel()
	g := startWithDisks(t, 3)
	g.all[0].mustApply(t, "ann")
	release, applied, before := blockedApply(t, g.all[0])
	time.Sleep(5 * commitTimeout) // in which followers hear of what is committed
	for _, r := range g.all {
		if index := r.machine.Index(); index > before {
			t.Errorf("a node has applied entry %d, which the leader has not written", index)
		}
	}
	if len(applied) > 0 {
		t.Error("an entry was answered that the leader has not written")
	}
	release()
	if err := <-applied; err != nil {
		t.Error(err)
	}
	g.awaitSame(before)
}

// A follower has an entry when it has written it, not before.
func TestFollowersWriteAtOnce(t *testing.T) {
	t.Parallel()
	g := startWithDisks(t, 3)
	before := g.all[0].LastIndex()
	releases := []func(){g.all[1].blockDisk(t), g.all[2].blockDisk(t)}
	applied := g.all[0].applyAside("bob")
	time.Sleep(10 * commitTimeout)
	if len(applied) > 0 || g.all[0].CommitIndex() > before {
		t.Error("an entry is committed that no follower has written")
	}
	for _, release := range releases {
		release()
	}
	if err := <-applied; err != nil {
		t.Error(err)
	}
	g.awaitSame(before)
}

// A leader steps down with entries that it has not written: they are written before all that
// the next leader sends, the log has no gap, and who waits for them learns meanwhile that this
// node leads no more.
func TestLeaderStepsDownBeforeItHasWritten(t *testing.T) {
	t.Parallel()
	g := startWithDisks(t, 3)
	old := g.all[0]
	release, applied, before := blockedApply(t, old)
	if err := old.TransferLeadership(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	rafttest.Eventually(t, "another leader", func() bool { return g.all[1].leads.Load() || g.all[2].leads.Load() })
	if err := <-applied; err == nil || NotProposed(err) {
		t.Errorf("%v, want an error that says that the entry may yet be applied", err)
	}
	release()
	g.awaitSame(before)
	first, last, err := bounds(old.store)
	if err != nil || first != 1 || last <= before {
		t.Errorf("the log holds entries %d to %d (%v), want those from 1 on", first, last, err)
	}
	for index := first; index <= last; index++ {
		if err := old.store.GetLog(index, new(raft.Log)); err != nil {
			t.Errorf("entry %d: %v", index, err)
		}
	}
}
