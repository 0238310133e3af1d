package systemtest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
	"headcount/systemtest/internal/workload"
)

// trial is one run of a case of the matrix.
type trial struct {
	*harness.Cluster
	matrixCase
	t       *testing.T
	program string
	network *netns.Network
	trap    *harness.Trap
	load    *workload.Load
	counts  *workload.CountWatch
	clients sync.WaitGroup // that ask for the operation

	// An operation sets these if they concern it.
	shardsAfter               int
	joining, leaving, damaged *harness.Node
	arguments                 map[*harness.Node][]string // of headcount serve
	finished                  func() error               // says what is left to do, apart from converging
}

// newTrial starts a cluster under a light load, and waits until the preferred leaders lead.
func newTrial(t *testing.T, c matrixCase, program string) *trial {
	network, err := netns.New(t)
	if err != nil {
		t.Fatal(err)
	}
	r := &trial{
		Cluster: harness.NewCluster(t, 0, c.operation.settings), matrixCase: c, t: t, program: program, network: network,
		shardsAfter: c.operation.settings.Shards, finished: func() error { return nil },
	}
	t.Cleanup(r.clients.Wait)
	r.KeepLogs(c.name())
	r.trap = harness.NewTrap(r.Cluster)
	for range c.operation.nodes {
		r.addNode()
	}
	r.StartAll()
	harness.WaitConverging(t, "the cluster starting", func() error {
		view, err := harness.GetCluster(t.Context(), r.Nodes[0].Base)
		if len(view.Shards) == 0 || slices.ContainsFunc(view.Shards, func(s harness.ShardView) bool { return s.Leader != s.Voters[0] }) {
			return errors.Join(err, errors.New("a preferred leader does not lead"))
		}
		return harness.Converged(t, r.Nodes, r.Settings.Shards)
	})
	r.load = workload.Start(t, harness.Bases(r.Nodes), workload.Options{Writers: 4, Writes: 200, PerSecond: 600, BucketSeconds: 60, Seed: 1})
	r.counts = workload.WatchCounts(r.load, r.Nodes)
	r.load.Reach(200)
	return r
}

func (r *trial) addNode() *harness.Node {
	host, err := r.network.AddHost()
	if err != nil {
		r.t.Fatal(err)
	}
	n := r.AddNodeAt(host.Address, 8000)
	n.Host, n.Program = host, r.program
	return n
}

func (r *trial) run() {
	leader, release := r.reachStep(r.operation.prepare(r))
	broken, repair := r.cause(leader)
	release()

	healthy, down := harness.AllBut(r.Nodes, broken, r.joining, r.leaving), []int(nil)
	if r.damaged != nil && broken != nil && broken != r.damaged { // one replica of three is left
		healthy, down = harness.AllBut(healthy, r.damaged), []int{0}
	}
	r.t.Logf("serving after %v", r.load.WantProgress(healthy, down).Round(time.Millisecond))
	if broken == nil {
		r.waitFinished("with a link cut")
		r.load.WantProgress(harness.AllBut(r.Nodes, r.leaving), nil)
	}
	repair()
	r.waitFinished("after the fault")
	r.load.Reach(r.load.Acknowledged() + 20)
	r.load.VerifyNow(harness.AllBut(r.Nodes, r.leaving), "")
	r.load.Finish()
	r.wantRunning()
}

// reachStep begins the operation, and returns the group's leader once a node is held at the step.
func (r *trial) reachStep(begin func()) (leader *harness.Node, release func()) {
	if r.by == eachReplica {
		leader = r.leaderIn(r.group)
	}
	r.trap.Arm()
	begin()
	held, release := r.trap.Await(r.step, r.group, func(n *harness.Node) bool {
		if r.by == thatFollower {
			return n.ID == r.about
		}
		leader = cmp.Or(leader, n)
		return r.by == theLeader || n == r.victim(leader)
	})
	if leader == nil {
		leader = r.leaderIn(r.group, held)
	}
	r.t.Logf("%s: %s is at %s in %s, which %s leads", time.Now().Format(harness.TimeOfDay), held.ID, r.step, r.group, leader.ID)
	return leader, release
}

// victim returns the node that has the case's role.
func (r *trial) victim(leader *harness.Node) *harness.Node {
	if r.role == "leader" {
		return leader
	}
	return r.followerOf(leader)
}

// followerOf returns the follower that the step is about. If that leads, it returns one that is in every group.
func (r *trial) followerOf(leader *harness.Node) *harness.Node {
	return harness.AllBut([]*harness.Node{r.ByID(r.about), r.ByID("n3"), r.ByID("n2")}, leader)[0]
}

// cause begins the fault. A cut link leaves no node broken.
func (r *trial) cause(leader *harness.Node) (broken *harness.Node, repair func()) {
	switch victim := r.victim(leader); r.fault {
	case "kill":
		r.Kill(victim)
		return victim, func() { r.Start(victim, r.arguments[victim]...) }
	case "pause":
		r.Pause(victim)
		return victim, func() { r.Resume(victim) }
	}
	other := r.followerOf(leader)
	if r.role == "leader" {
		// Operations pass between the leaders of the cluster group and of a shard.
		partner := clusterGroup
		if r.group == clusterGroup {
			partner = firstShard
		}
		other = harness.AllBut(append([]*harness.Node{r.leaderIn(partner, leader)}, r.Nodes...), leader, other)[0]
	}
	r.t.Logf("the link between %s and %s is cut", leader.ID, other.ID)
	r.network.Set(leader.Host, other.Host, netns.Cut)
	r.network.Set(other.Host, leader.Host, netns.Cut)
	return nil, r.network.Heal
}

// leaderIn finds the leader of a group without asking the nodes that are held, which may not answer.
func (r *trial) leaderIn(group string, held ...*harness.Node) (leader *harness.Node) {
	asked := harness.AllBut(r.Nodes[1:3], held...)[0]
	harness.Eventually(r.t, workload.ProgressWithin, "finding the leader of "+group, func() error {
		view, err := harness.GetCluster(r.t.Context(), asked.Base)
		leaders := map[string]string{clusterGroup: view.Cluster.Leader}
		for _, s := range view.Shards {
			leaders[fmt.Sprint("shard-", s.Shard)] = s.Leader
		}
		if leader = r.ByID(leaders[group]); leader == nil {
			return errors.Join(err, errors.New(asked.ID+" knows none"))
		}
		return nil
	})
	return leader
}

func (r *trial) waitFinished(when string) {
	r.t.Helper()
	began := time.Now()
	harness.WaitConverging(r.t, "the operation finishing "+when, func() error {
		r.wantRunning()
		return errors.Join(harness.Converged(r.t, harness.AllBut(r.Nodes, r.leaving), r.shardsAfter), r.finished())
	})
	r.t.Logf("converged %s in %v", when, time.Since(began).Round(time.Millisecond))
}

func (r *trial) wantRunning() {
	for _, n := range harness.AllBut(r.Nodes, r.Running()...) {
		r.t.Fatalf("%s has ended by itself: %v", n.ID, n.Process.Err)
	}
}
