package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headcount/cluster"
)

// placementProblems says what operators should know of where the shards are, while some nodes do not answer.
func placementProblems(s *cluster.State, missing []string) (problems []string) {
	if 2*len(missing) >= len(s.Nodes) && s.IsPlaced() {
		problems = append(problems, "without a majority of the nodes, nothing moves or splits: start "+strings.Join(missing, ", "))
	}
	var few, crowded []int
	for number, shard := range s.Shards {
		if why := lostMajority(number, shard, missing); why != "" {
			problems = append(problems, why)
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
	if few != nil {
		problems = append(problems, fmt.Sprintf("shards %v have fewer than %d replicas (cluster.replicas): add nodes", few, s.Settings.Replicas))
	}
	if crowded != nil {
		problems = append(problems, fmt.Sprintf("shards %v would stop with one zone: add nodes in another", crowded))
	}
	if s.IsPlaced() && len(s.Shards)*s.Settings.Replicas < len(s.Nodes) {
		problems = append(problems, "there are too few shards for every node to hold one: see headcount split")
	}
	return problems
}

// lostMajority says that a shard has no majority without some nodes, "" if it has.
func lostMajority(number int, shard cluster.Shard, missing []string) string {
	lost := slices.DeleteFunc(slices.Clone(shard.Voters), func(id string) bool { return !slices.Contains(missing, id) })
	if 2*len(lost) < len(shard.Voters) {
		return ""
	}
	return fmt.Sprintf("shard %d has no majority without %s: start what is missing; if it is lost for good, see headcount recover", number, strings.Join(lost, ", "))
}
