package raftgroup

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"headcount/raftgroup/internal/rafttest"
)

// purgeAll purges all replicas at once, and gives followers no grace.
func (g *replicas) purgeAll() {
	g.t.Helper()
	var snapshots sync.WaitGroup
	defer snapshots.Wait()
	ctx, cancel := context.WithCancel(g.t.Context())
	defer cancel()
	var purges errgroup.Group
	for _, r := range g.all {
		snapshots.Go(func() { TakeSnapshots(ctx, func() []*Group { return []*Group{r.Group} }) })
		purges.Go(func() error { return r.Purge(ctx, r.machine.Index, 0) })
	}
	must(g.t, purges.Wait())
}

// A purge of an idle group empties every log, the leader's too. The group goes on from there, and so it does
// after a restart, with a follower that has missed a purge.
func TestGroupGoesOnWithEmptyLogs(t *testing.T) {
	for _, kind := range []LogStoreKind{LogInWAL, LogInBolt} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			g := noReplicas(t, testLogger(t))
			start := func(ids ...string) {
				for _, id := range ids {
					o := g.options(id)
					o.LogStore = kind
					g.all = append(g.all, g.run(o))
				}
			}
			writeAndPurge := func(round int) {
				t.Helper()
				g.awaitSame(g.awaitLeader().mustApply(t, fmt.Sprint("round ", round)) - 1)
				g.purgeAll()
				for _, r := range g.all {
					last, err := r.store.LastIndex()
					snapshots, _ := r.snapshots.List()
					if err != nil || last != 0 || len(snapshots) != 1 {
						t.Fatalf("round %d: %s has entries up to %d, and %d snapshots (%v)", round, r.options.Node, last, len(snapshots), err)
					}
				}
			}
			start("n1", "n2", "n3")
			g.bootstrap()
			writeAndPurge(1)
			writeAndPurge(2)
			for _, r := range g.all {
				r.close(t)
			}
			g.all = nil
			start("n1", "n2")
			writeAndPurge(3)
			start("n3")
			rafttest.Eventually(t, "n3 to get all rounds", func() bool { return string(g.all[2].machine.state()[20:]) == "round 1round 2round 3" })
			writeAndPurge(4)
		})
	}
}
