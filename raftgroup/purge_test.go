package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
)

// purgeAll purges all replicas at once, and gives followers no grace. It fails if that takes long: after an election, a
// purge waits for a command.
func (g *replicas) purgeAll() error {
	var snapshots sync.WaitGroup
	defer snapshots.Wait()
	ctx, cancel := context.WithTimeout(g.t.Context(), time.Minute)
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

// The leader keeps its snapshot open while it waits for a follower that is stuck. A purge leaves no deleted file open,
// and the follower gets the next snapshot.
func TestPurgeLeavesNoDeletedFileOpen(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it reads /proc")
	}
	for _, kind := range []LogStoreKind{LogInWAL, LogInBolt} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			g := noReplicas(t, testLogger(t))
			o := g.options("n1")
			o.LogStore = kind
			g.all = append(g.all, g.run(o))
			g.bootstrap()
			leader := g.all[0]
			open := func(part string) bool {
				return slices.ContainsFunc(testenv.OpenFilesWith(os.Getpid(), o.Dir, "an ID"), func(path string) bool { return strings.Contains(path, part) })
			}
			leader.mustApply(t, "an ID")
			must(t, g.purgeAll())

			follower := g.start("n2")
			defer func() { g.all = append(g.all, follower) }()
			follower.machine.mu.Lock()
			resume := sync.OnceFunc(follower.machine.mu.Unlock)
			defer resume()
			must(t, leader.AddNonvoter(t.Context(), "n2"))
			rafttest.Eventually(t, "the snapshot to be sent", func() bool { return follower.Installing() > 0 && open("state.bin") })
			later := leader.mustApply(t, "later")
			must(t, g.purgeAll())
			rafttest.Eventually(t, "all deleted files to be closed", func() bool { return !open("(deleted)") })
			resume()
			rafttest.Eventually(t, "the follower to catch up", func() bool { return follower.machine.Index() == later })
		})
	}
}
