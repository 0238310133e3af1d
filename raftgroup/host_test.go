package raftgroup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// hosted are the options of a replica on a node that shares.
func (g *replicas) hosted(id string) Options {
	o := g.options(id)
	var err error
	if o.Host, err = OpenHost(HostOptions{Dir: o.Dir, Transport: o.Transport, Address: o.Address, SnapshotRate: g.snapshotRate}); err != nil {
		g.t.Fatal(err)
	}
	return o
}

// startSeeded starts a group whose replicas begin with the same state at index 7.
func startSeeded(t *testing.T, ids ...string) *replicas {
	return noReplicas(t, testLogger(t)).seed(ids...)
}

func (g *replicas) seed(ids ...string) *replicas {
	for _, id := range ids {
		o := g.hosted(id)
		o.Machine, o.Seeded = &testMachine{index: 7, data: []byte("seed")}, true
		if err := Seed(o, 7, ids...); err != nil {
			g.t.Fatal(err)
		}
		g.all = append(g.all, g.run(o))
	}
	g.awaitLeader()
	return g
}

func TestAFencedReplicaFollowsOnlyThoseWhoHaveTheFence(t *testing.T) {
	t.Parallel()
	g := startSeeded(t, "n1")
	leader, o := g.all[0], g.hosted("n2")
	fence, err := leader.CommitFence(t.Context())
	if want := (Fence{Term: leader.Term(), Index: leader.LastIndex()}); err != nil || fence != want {
		t.Fatalf("the fence is %v, want %v: %v", fence, want, err)
	}
	o.Fence = fence
	g.all = append(g.all, g.run(o))
	stale := leader.Group.transport.NetworkTransport
	for what, err := range map[string]error{
		"vote":     stale.RequestVote("n2", "n2", &raft.RequestVoteRequest{Term: 99, LastLogTerm: fence.Term, LastLogIndex: fence.Index - 1}, new(raft.RequestVoteResponse)),
		"pre-vote": stale.RequestPreVote("n2", "n2", &raft.RequestPreVoteRequest{Term: 99, LastLogTerm: fence.Term - 1, LastLogIndex: 99}, new(raft.RequestPreVoteResponse)),
		"entries":  stale.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{Term: fence.Term - 1, PrevLogEntry: 1}, new(raft.AppendEntriesResponse)),
		"snapshot": stale.InstallSnapshot("n2", "n2", &raft.InstallSnapshotRequest{Term: fence.Term - 1}, new(raft.InstallSnapshotResponse), new(bytes.Buffer)),
	} {
		if err == nil || err.Error() != "the sender has an outdated configuration of the group" {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := leader.AddNonvoter(t.Context(), "n2"); err != nil {
		t.Fatal(err)
	}
	g.awaitSame(leader.mustApply(t, "more") - 1)
}

func TestAGroupIsSeededRemovedAndSeededAgain(t *testing.T) {
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	for _, seed := range []string{"first", "second"} {
		o, machine := g.hosted("n1"), &testMachine{index: 7, data: []byte(seed)}
		o.Machine, o.Seeded = machine, true
		if err := Seed(o, 7, "n1"); err != nil {
			t.Fatal(err)
		}
		machine.data = []byte("not restored")
		g.all = []*replica{g.run(o)}
		g.awaitLeader().mustApply(t, "!")
		g.all[0].close(t)
		g.all = nil
		if string(machine.data) != "not restored!" {
			t.Errorf("the machine has %q", machine.data)
		}
		if err := Replay(o); err != nil || string(machine.data) != seed+"!" {
			t.Errorf("the disk has %q: %v", machine.data, err)
		}
		if err := errors.Join(Remove(o.Dir, o.Name), Remove(o.Dir, o.Name)); err != nil || Exists(o.Dir, o.Name) || Exists(o.Dir, partial+o.Name) {
			t.Fatalf("something is left: %v", err)
		}
	}
}

func TestAppendsArePooledOnlyOnANodeWithManyGroups(t *testing.T) {
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	o := g.hosted("n1")
	g.all = []*replica{g.run(o)}
	g.bootstrap()
	usesJournal := func() bool {
		g.all[0].mustApply(t, "x")
		_, err := os.Stat(filepath.Join(o.Dir, "journal"))
		return err == nil
	}
	for number := range uint32(pooledGroupsMin - 1) {
		if usesJournal() {
			t.Fatalf("%d groups use the journal", 1+number)
		}
		o.Number, o.Name, o.Machine = 2+number, fmt.Sprint("other-", number), new(testMachine)
		other, err := Open(o)
		must(t, err)
		defer func() { must(t, other.Close()) }()
	}
	if !usesJournal() {
		t.Errorf("%d groups do not use the journal", pooledGroupsMin)
	}
	if !o.Host.pools(pooledBytesMax) || o.Host.pools(pooledBytesMax+1) {
		t.Errorf("the largest append that is pooled is not one of %d bytes", pooledBytesMax)
	}
}
