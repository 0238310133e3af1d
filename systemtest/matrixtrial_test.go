package systemtest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// trial is one run of a case of the matrix.
type trial struct {
	*cluster
	matrixCase
	t       *testing.T
	program string
	network *network
	trap    *trap
	load    *load
	counts  *countWatch
	clients sync.WaitGroup // that ask for the operation

	// An operation sets these if they concern it.
	shardsAfter               int
	joining, leaving, damaged *node
	arguments                 map[*node][]string // of headcount serve
	finished                  func() error       // says what is left to do, apart from converging
}

// newTrial starts a cluster under a light load, and waits until the preferred leaders lead.
func newTrial(t *testing.T, c matrixCase, program string) *trial {
	network, err := newNetwork(t)
	if err != nil {
		t.Fatal(err)
	}
	r := &trial{
		cluster: newCluster(t, 0, c.operation.settings), matrixCase: c, t: t, program: program, network: network,
		shardsAfter: c.operation.settings.shards, finished: func() error { return nil },
	}
	t.Cleanup(r.clients.Wait)
	r.keepLogs(c.name())
	r.trap = newTrap(r.cluster)
	for range c.operation.nodes {
		r.addNode()
	}
	r.startAll()
	waitConverging(t, "the cluster starting", func() error {
		view, err := getCluster(t.Context(), r.nodes[0].base)
		if len(view.Shards) == 0 || slices.ContainsFunc(view.Shards, func(s shardView) bool { return s.Leader != s.Voters[0] }) {
			return errors.Join(err, errors.New("a preferred leader does not lead"))
		}
		return converged(t, r.nodes, r.settings.shards)
	})
	r.load = startLoad(t, bases(r.nodes), loadOptions{writers: 4, writes: 200, perSecond: 600, bucketSeconds: 60, seed: 1})
	r.counts = watchCounts(r.load, r.nodes)
	r.load.reach(200)
	return r
}

func (r *trial) addNode() *node {
	host, err := r.network.addHost()
	if err != nil {
		r.t.Fatal(err)
	}
	n := r.addNodeAt(host.address, 8000)
	n.host, n.program = host, r.program
	return n
}

func (r *trial) run() {
	leader, release := r.reachStep(r.operation.prepare(r))
	broken, repair := r.cause(leader)
	release()

	healthy, down := allBut(r.nodes, broken, r.joining, r.leaving), []int(nil)
	if r.damaged != nil && broken != nil && broken != r.damaged { // one replica of three is left
		healthy, down = allBut(healthy, r.damaged), []int{0}
	}
	r.t.Logf("serving after %v", r.load.wantProgress(healthy, down).Round(time.Millisecond))
	if broken == nil {
		r.waitFinished("with a link cut")
		r.load.wantProgress(allBut(r.nodes, r.leaving), nil)
	}
	repair()
	r.waitFinished("after the fault")
	r.load.reach(r.load.acked.Load() + 20)
	r.load.verifyNow(allBut(r.nodes, r.leaving), "")
	r.load.finish()
	r.wantRunning()
}

// reachStep begins the operation, and returns the group's leader once a node is held at the step.
func (r *trial) reachStep(begin func()) (leader *node, release func()) {
	if r.by == eachReplica {
		leader = r.leaderIn(r.group)
	}
	r.trap.arm()
	begin()
	held, release := r.trap.await(r.step, r.group, func(n *node) bool {
		if r.by == thatFollower {
			return n.id == r.about
		}
		leader = cmp.Or(leader, n)
		return r.by == theLeader || n == r.victim(leader)
	})
	if leader == nil {
		leader = r.leaderIn(r.group, held)
	}
	r.t.Logf("%s: %s is at %s in %s, which %s leads", time.Now().Format(timeOfDay), held.id, r.step, r.group, leader.id)
	return leader, release
}

// victim returns the node that has the case's role.
func (r *trial) victim(leader *node) *node {
	if r.role == "leader" {
		return leader
	}
	return r.followerOf(leader)
}

// followerOf returns the follower that the step is about. If that leads, it returns one that is in every group.
func (r *trial) followerOf(leader *node) *node {
	return allBut([]*node{r.byID(r.about), r.byID("n3"), r.byID("n2")}, leader)[0]
}

// cause begins the fault. A cut link leaves no node broken.
func (r *trial) cause(leader *node) (broken *node, repair func()) {
	switch victim := r.victim(leader); r.fault {
	case "kill":
		r.kill(victim)
		return victim, func() { r.start(victim, r.arguments[victim]...) }
	case "pause":
		r.pause(victim)
		return victim, func() { r.resume(victim) }
	}
	other := r.followerOf(leader)
	if r.role == "leader" {
		// Operations pass between the leaders of the cluster group and of a shard.
		partner := clusterGroup
		if r.group == clusterGroup {
			partner = firstShard
		}
		other = allBut(append([]*node{r.leaderIn(partner, leader)}, r.nodes...), leader, other)[0]
	}
	r.t.Logf("the link between %s and %s is cut", leader.id, other.id)
	r.network.set(leader.host, other.host, cut)
	r.network.set(other.host, leader.host, cut)
	return nil, r.network.heal
}

// leaderIn finds the leader of a group without asking the nodes that are held, which may not answer.
func (r *trial) leaderIn(group string, held ...*node) (leader *node) {
	asked := allBut(r.nodes[1:3], held...)[0]
	eventually(r.t, progressWithin, "finding the leader of "+group, func() error {
		view, err := getCluster(r.t.Context(), asked.base)
		leaders := map[string]string{clusterGroup: view.Cluster.Leader}
		for _, s := range view.Shards {
			leaders[fmt.Sprint("shard-", s.Shard)] = s.Leader
		}
		if leader = r.byID(leaders[group]); leader == nil {
			return errors.Join(err, errors.New(asked.id+" knows none"))
		}
		return nil
	})
	return leader
}

func (r *trial) waitFinished(when string) {
	r.t.Helper()
	began := time.Now()
	waitConverging(r.t, "the operation finishing "+when, func() error {
		r.wantRunning()
		return errors.Join(converged(r.t, allBut(r.nodes, r.leaving), r.shardsAfter), r.finished())
	})
	r.t.Logf("converged %s in %v", when, time.Since(began).Round(time.Millisecond))
}

func (r *trial) wantRunning() {
	for _, n := range allBut(r.nodes, r.running()...) {
		r.t.Fatalf("%s has ended by itself: %v", n.id, n.process.err)
	}
}
