package groups

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/node/internal/datadir"
)

var outdated = datadir.Bar{Why: "an older copy"}

func (n *testNode) barred() []string { return slices.Sorted(maps.Keys(n.Dir.Bars())) }

func (n *testNode) codes() (codes []finding.Code) {
	for _, f := range n.Findings() {
		codes = append(codes, f.Code)
	}
	return codes
}

func TestAReplicaIsSetAsideOnlyOnceAMajorityHasTakenItsVote(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3)
	n1, n2, damaged := nodes[0], nodes[1], nodes[2]
	must(t, damaged.Dir.Bar(outdated, ClusterName))
	d := DamageOf(damaged.OpenCluster(false))
	n1.run(false)
	damaged.Peers.Transport.ServeRequests()
	n2.Peers.Transport.ServeRequests() // it says that it is starting
	healed := make(chan error, 1)
	damaged.done.Go(func() { healed <- damaged.Heal(damaged.ctx, d) })
	eventually(t, "it says why it waits", func() bool { return strings.Contains(d.String(), "n1: ") })
	if got := damaged.onDisk(); !slices.Equal(got, []string{"cluster"}) || !damaged.Dir.Knows(ClusterName) {
		t.Fatalf("without a majority it has %v, and would miss its data: %t", got, damaged.Dir.Knows(ClusterName))
	}

	n2.run(false)
	eventually(t, "it is healed", func() bool { return len(healed) > 0 })
	must(t, <-healed)
	if voters := leaderOf(t, n1, n2).Cluster().Voters(); slices.Contains(voters, "n3") {
		t.Errorf("the voters are %v", voters)
	}
	if got := damaged.onDisk(); !slices.Equal(got, []string{"damaged-cluster"}) {
		t.Errorf("on disk are %v", got)
	}
	if !slices.Equal(damaged.barred(), []string{"shard-0", "shard-1"}) || !slices.Equal(damaged.codes(), []finding.Code{finding.ReplicaDamaged}) {
		t.Errorf("it bars %v, and finds %v", damaged.barred(), damaged.codes())
	}
	if damaged.run(true); !damaged.Cluster().WasEmpty() {
		t.Error("it does not begin anew")
	}
}

func TestWhatIsNeverHealed(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(*testNode) *Damage
		says   string
		found  finding.Code
	}{
		"lost writes":      {func(n *testNode) *Damage { return n.Keep("shard-0", errors.New("entry 7")) }, "keeps them", finding.WritesLost},
		"the only replica": {func(*testNode) *Damage { return &Damage{Group: "shard-0"} }, "there is no other node", finding.ReplicaDamaged},
	} {
		n := withShard(t)
		d := c.damage(n)
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // it tries once
		if err := n.Heal(ctx, d); !errors.Is(err, context.Canceled) || !says(d, c.says) || !slices.Contains(n.onDisk(), "shard-0") {
			t.Errorf("%s: %v; %v; on disk are %v", name, err, d, n.onDisk())
		}
		if found := n.Findings(); len(found) != 1 || found[0].Code != c.found || !slices.Equal(found[0].Shards, []int{0}) {
			t.Errorf("%s: it finds %+v", name, found)
		}
	}
}

func TestWhichShardsHealWithAnOutdatedGroup(t *testing.T) {
	placement := []cluster.Shard{{Voters: []string{"n2"}}, {Voters: []string{"n1"}}, {Voters: []string{"n2"}, Departing: []string{"n1"}}}
	for name, c := range map[string]struct {
		outdated, healing string
		shards            []cluster.Shard
		want              []string
	}{
		"all without a placement":             {ClusterName, ClusterName, nil, []string{"cluster", "shard-0", "shard-1"}},
		"those that are placed on the node":   {ClusterName, ClusterName, placement, []string{"cluster", "shard-1", "shard-2"}},
		"none with a shard":                   {"shard-0", "shard-0", nil, []string{"shard-0"}},
		"none if the group is merely damaged": {"shard-0", ClusterName, nil, []string{"shard-0"}},
	} {
		n := newNode(t, "n1")
		must(t, n.Dir.Store(&cluster.State{Revision: 1, Birth: &cluster.Birth{Shards: 2}, Nodes: map[string]cluster.Node{"n1": {ID: "n1"}}, Shards: c.shards}))
		must(t, n.Dir.Bar(outdated, c.outdated))
		if must(t, n.barShardsWith(c.healing)); !slices.Equal(n.barred(), c.want) {
			t.Errorf("%s: it bars %v", name, n.barred())
		}
	}
}

func TestWhoseVoteIsTaken(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3)
	nodes[2].stop()
	nodes[0].run(false)
	nodes[1].run(false)
	instance := nodes[2].Dir.Instance
	for _, c := range []struct {
		name     string
		toLeader bool
		request  demotion
		refusal  string
	}{
		{"a node outside the cluster", true, demotion{ClusterName, "n4", instance, false}, "not in the cluster"},
		{"a member's ID on another disk", true, demotion{ClusterName, "n3", datadir.NewInstance(), false}, "not in the cluster"},
		{"a group that is not open", true, demotion{"shard-0", "n3", instance, false}, "not open here"},
		{"passed on for a second time", false, demotion{ClusterName, "n3", instance, true}, "knows no leader"},
		{"passed on by a follower", false, demotion{ClusterName, "n3", instance, false}, ""},
	} {
		request, err := json.Marshal(c.request)
		must(t, err)
		var voters []string
		eventually(t, c.name+": an answer under one leader", func() bool {
			leader := leaderOf(t, nodes[:2]...)
			follower, term := nodes[1-slices.Index(nodes, leader)], leader.Cluster().Term()
			if known, _ := follower.Cluster().Leader(); known != leader.Dir.ID {
				return false
			}
			_, err = map[bool]*testNode{true: leader, false: follower}[c.toLeader].AnswerDemotion(t.Context(), request)
			voters = leader.Cluster().Voters()
			return leader.Cluster().IsLeader() && leader.Cluster().Term() == term
		})
		if !says(err, c.refusal) || slices.Contains(voters, "n3") != (c.refusal != "") {
			t.Errorf("%s: %v; the voters are %v", c.name, err, voters)
		}
	}
}
