package topology

import (
	"cmp"
	"strings"
	"testing"

	"headcount/cluster"
	"headcount/internal/finding"
)

func TestPlacementProblems(t *testing.T) {
	s := &cluster.State{Birth: &cluster.Birth{}, Nodes: map[string]cluster.Node{"a1": {Zone: "a"}, "a2": {Zone: "a"}, "b": {Zone: "b"}, "c": {Zone: "c"}}}
	s.Settings.Replicas = 3
	for _, test := range []struct{ voters, missing, want string }{
		{"a1 b c", "a1", ""},
		{"a1 b c", "a1 c", "shards [1] have no majority: they take no writes, and their counts are not updated: start at least 1 of a1, c;"},
		{"a1 b c", "a1 a2", "no setting can be changed: start a1, a2"},
		{"a1 a2 c", "", "shards [1] would lose their majority if a single zone failed"},
		{"a1", "", "shards [1] have fewer than 3"},
	} {
		s.Shards = []cluster.Shard{{Voters: []string{"a2", "b", "c"}}, {Voters: strings.Fields(test.voters)}}
		if got := strings.Join(finding.Texts(PlacementFindings(s, strings.Fields(test.missing), nil, roomOf(s, 0, nil))), "; "); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%+v: %q", test, got)
		}
	}
}

func TestOnlyMembersAreAReasonToSplit(t *testing.T) {
	for state, want := range map[cluster.NodeState]int{cluster.Member: 1, cluster.Joining: 0, cluster.Leaving: 0} {
		s := threeNodesAnd(state, "d")
		if got := finding.Texts(PlacementFindings(s, nil, nil, roomOf(s, 0, nil))); len(got) != want {
			t.Errorf("with a fourth node that is %s: %q", state, got)
		}
	}
}

// roomOf has every shard take so many MiB. A node's budget is its limit less 30 MiB for each shard. The limit is 100 MiB
// unless another is given; with 0 it does not answer.
func roomOf(s *cluster.State, mebibytes int64, limits map[string]int64) func() cluster.Room {
	budget := func(limit int64, shards int) int64 { return max(limit-int64(30*shards)<<20, 1<<20) }
	r := cluster.Room{Limits: map[string]int64{}, Budget: budget, Ceiling: func(limit int64, _ int) int64 { return 2 * limit }}
	r.Load = cluster.Load{Free: map[string]int64{}, Bytes: map[int]int64{}, BudgetOf: func(id string, shards int) int64 { return budget(r.Limits[id], shards) }}
	for number := range s.Shards {
		r.Bytes[number] = mebibytes << 20
	}
	for id := range s.Nodes {
		if limit, given := limits[id]; !given || limit > 0 {
			r.Free[id], r.Limits[id] = 0, cmp.Or(limit, 100)<<20
		}
	}
	r.SetFree(s)
	return func() cluster.Room { return r }
}

func TestFindingsSayWhyANodeGetsNothing(t *testing.T) {
	for _, test := range []struct {
		nodes, shards string
		mebibytes     int64
		limits        map[string]int64
		want          string
	}{
		{"ab", "ab", 50, nil, "(cluster.replicas): add nodes"},
		{"abc", "ab", 50, map[string]int64{"c": 70}, "node c has room for 40.0 MiB of memberships while shard 0 takes 50.0"},
		{"abc", "ab", 50, map[string]int64{"c": 0}, "node c does not answer"},
		{"abc", "ab", 71, nil, "wait: node c can take shard 0"},
		{"abcd", "abc", 1, nil, "when one takes 16 MiB"},
		{"abcd", "abc", 71, nil, "a split would free no memory"},
		{"abcd", "abc", 30, map[string]int64{"a": 0}, "while a node is leaving or does not answer"},
		{"abcdef", "abc", 71, nil, "due to split"},
		{"abcd", "abc bca", 15, map[string]int64{"d": 40}, "node d holds no shard: node d has room for 10.0 MiB"},
		{"abcd", "abc bca", 15, nil, ""}, // it is about to get one
	} {
		s := &cluster.State{Birth: &cluster.Birth{}, Nodes: map[string]cluster.Node{}}
		s.Settings.Replicas, s.Settings.SplitAuto = 3, true
		for id := range strings.SplitSeq(test.nodes, "") {
			s.Nodes[id] = cluster.Node{ID: id, State: cluster.Member}
		}
		for voters := range strings.FieldsSeq(test.shards) {
			s.Birth.Shards++
			s.Shards = append(s.Shards, cluster.Shard{Voters: strings.Split(voters, "")})
		}
		got := strings.Join(finding.Texts(PlacementFindings(s, nil, nil, roomOf(s, test.mebibytes, test.limits))), "; ")
		if !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%+v: %q", test, got)
		}
	}
}
