package members

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headcount/cluster"
	"headcount/internal/finding"
)

// PlacementFindings says what is wrong with where the shards are, while some nodes do not answer and some shards have no
// leader.
func PlacementFindings(s *cluster.State, missing []string, leaderless []int) (found []finding.Finding) {
	if 2*len(missing) >= len(s.Nodes) {
		found = append(found, finding.New(finding.NoMajority, "without a majority of the nodes, nothing moves or splits, and no setting changes").
			Advise("start %s, or repair the network; if their data is lost, see headcount recover", strings.Join(missing, ", ")))
	}
	found = append(found, shardsDown(s, missing, leaderless)...)
	var few, crowded []int
	for number, shard := range s.Shards {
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
		found = append(found, finding.New(finding.ReplicasFew, "shards %v have fewer than %d replicas (cluster.replicas)", few, s.Settings.Replicas).In(few...))
	}
	if crowded != nil {
		found = append(found, finding.New(finding.ZoneCrowded, "shards %v would stop with one zone", crowded).In(crowded...))
	}
	return append(found, idleNodes(s)...)
}

// shardsDown has a finding for the shards without a majority, and then one for the others without a leader.
func shardsDown(s *cluster.State, missing []string, leaderless []int) (found []finding.Finding) {
	var lost []int
	var remedies []string
	for number := range s.ShardCount() {
		if whom := WhomToStart(s.Shard(number), missing); whom != "" {
			lost, remedies = append(lost, number), append(remedies, whom)
		}
	}
	const effect = "they take no writes, and their counts stand still"
	if lost != nil {
		f := finding.New(finding.ShardDown, "shards %v have no majority: %s", lost, effect).In(lost...)
		if r := s.Replacement; r != nil {
			f.Message += fmt.Sprintf("; the replacement of segment %q by %q waits for them, and counts that include either fail until then", r.Title, r.With)
		}
		if len(slices.Compact(remedies)) > 1 {
			remedies[0] = "start " + strings.Join(missing, ", ")
		}
		found = append(found, f.Advise("%s; if their data is lost, see headcount recover", remedies[0]))
	}
	if others := slices.DeleteFunc(slices.Clone(leaderless), func(number int) bool { return slices.Contains(lost, number) }); len(others) > 0 {
		found = append(found, finding.New(finding.ShardDown, "shards %v have no leader that has caught up: %s", others, effect).In(others...))
	}
	return found
}

func idleNodes(s *cluster.State) []finding.Finding {
	members := 0 // a node that joins may get a split or the place of another
	for _, node := range s.Nodes {
		if node.State == cluster.Member {
			members++
		}
	}
	if !s.IsPlaced() || len(s.Shards)*s.Settings.Replicas >= members {
		return nil
	}
	f := finding.New(finding.NodeIdle, "there are too few shards for every node to hold one")
	if s.Settings.SplitAuto {
		f = f.Advise("they split by themselves when they are large enough and all nodes answer, or at once by headcount split")
	}
	return []finding.Finding{f}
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
