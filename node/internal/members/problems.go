package members

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headcount/cluster"
)

// PlacementProblems says what operators should know of where the shards are, while some nodes do not answer.
func PlacementProblems(s *cluster.State, missing []string) (problems []string) {
	if 2*len(missing) >= len(s.Nodes) && s.IsPlaced() {
		problems = append(problems, "without a majority of the nodes, nothing moves or splits: start "+strings.Join(missing, ", "))
	}
	var few, crowded, down []int
	for number, shard := range s.Shards {
		if why := LostMajority(number, shard, missing); why != "" {
			problems, down = append(problems, why), append(down, number)
		}
		if len(shard.Voters) < s.Settings.Replicas {
			few = append(few, number)
		}
		inZone := make(map[string]int)
		for _, id := range shard.Voters {
			inZone[s.Nodes[id].Zone]++
		}
		if len(inZone) > 1 && 2*slices.Max(slices.Collect(maps.Values(inZone))) >= len(shard.Voters) {
			crowded = append(crowded, number)
		}
	}
	if r := s.Replacement; r != nil && down != nil {
		problems = append(problems, fmt.Sprintf("the replacement of segment %q by %q waits for shards %v: counts that include either fail until then", r.Title, r.With, down))
	}
	if few != nil {
		problems = append(problems, fmt.Sprintf("shards %v have fewer than %d replicas (cluster.replicas): add nodes", few, s.Settings.Replicas))
	}
	if crowded != nil {
		problems = append(problems, fmt.Sprintf("shards %v would stop with one zone: add nodes in another", crowded))
	}
	members := 0 // a node that joins may get a split or the place of another
	for _, node := range s.Nodes {
		if node.State == cluster.Member {
			members++
		}
	}
	if s.IsPlaced() && len(s.Shards)*s.Settings.Replicas < members {
		advice := "see headcount split"
		if s.Settings.SplitAuto {
			advice = "they split by themselves when they are large enough and all nodes answer, or at once by headcount split"
		}
		problems = append(problems, "there are too few shards for every node to hold one: "+advice)
	}
	return problems
}

// LostMajority says that a shard has no majority without some nodes, "" if it has.
func LostMajority(number int, shard cluster.Shard, missing []string) string {
	whom := WhomToStart(shard, missing)
	if whom == "" {
		return ""
	}
	return fmt.Sprintf("shard %d has no majority: %s; if their data is lost, see headcount recover", number, whom)
}

// WhomToStart says which of the missing nodes a shard needs for a majority, "" if it has one.
func WhomToStart(shard cluster.Shard, missing []string) string {
	lost := slices.DeleteFunc(slices.Sorted(slices.Values(shard.Voters)), func(id string) bool { return !slices.Contains(missing, id) })
	switch needed := len(lost) - (len(shard.Voters)-1)/2; {
	case needed <= 0:
		return ""
	case needed == len(lost):
		return "start " + strings.Join(lost, " and ")
	default:
		return fmt.Sprintf("start at least %d of %s", needed, strings.Join(lost, ", "))
	}
}
