package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// purgeAll purges all replicas at once, and gives followers no grace. It fails if that takes long: after an election, a
// purge waits for a command.
func (g *replicas) purgeAll() error {
	var snapshots sync.WaitGroup
	defer snapshots.Wait()
	ctx, cancel := context.WithTimeout(g.t.Context(), 20*time.Second)
	defer cancel()
	var purges errgroup.Group
	for _, r := range g.all {
		snapshots.Go(func() { TakeSnapshots(ctx, func() []*Group { return []*Group{r.Group} }) })
		purges.Go(func() error { return r.Purge(ctx, r.machine.Index, 0) })
	}
	return purges.Wait()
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
				for {
					leader := g.awaitLeader()
					term := leader.Term()
					g.awaitSame(leader.mustApply(t, fmt.Sprint("round ", round)) - 1)
					err := g.purgeAll()
					for _, r := range g.all {
						last, _ := r.store.LastIndex()
						if snapshots, _ := r.snapshots.List(); last != 0 || len(snapshots) != 1 {
							err = errors.Join(err, fmt.Errorf("%s has entries up to %d, and %d snapshots", r.options.Node, last, len(snapshots)))
						}
					}
					if err == nil {
						return
					} else if g.awaitLeader().Term() == term { // otherwise a busy machine has caused an election
						t.Fatalf("round %d: %v", round, err)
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
			g.awaitSame(0)
			writeAndPurge(4)
		})
	}
}
