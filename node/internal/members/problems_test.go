package members

import (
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
		{"a1 b c", "a1 c", "shards [1] have no majority: they take no writes, and their counts stand still: start at least 1 of a1, c;"},
		{"a1 b c", "a1 a2", "no setting changes: start a1, a2"},
		{"a1 a2 c", "", "shards [1] would stop with one zone"},
		{"a1", "", "shards [1] have fewer than 3"},
	} {
		s.Shards = []cluster.Shard{{Voters: []string{"a2", "b", "c"}}, {Voters: strings.Fields(test.voters)}}
		if got := strings.Join(finding.Texts(PlacementFindings(s, strings.Fields(test.missing), nil)), "; "); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%+v: %q", test, got)
		}
	}
}

func TestOnlyMembersAreAReasonToSplit(t *testing.T) {
	for state, want := range map[cluster.NodeState]int{cluster.Member: 1, cluster.Joining: 0, cluster.Leaving: 0} {
		s := threeNodesAnd(state, "d")
		if got := finding.Texts(PlacementFindings(s, nil, nil)); len(got) != want {
			t.Errorf("with a fourth node that is %s: %q", state, got)
		}
	}
}
