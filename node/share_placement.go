package node

import (
	"cmp"
	"math"
	"slices"

	"headcount/cluster"
)

// placeBySize gives voters to the shards of a document that is not published yet. The largest shards go first, each to the
// emptiest nodes in different zones. [cluster.FirstVoters] only counts replicas, and after splits one shard may be twice as
// large as another. The result depends on the document alone.
func placeBySize(s *cluster.State) {
	halvings := s.Halvings()
	largestFirst := make([]int, len(s.Shards))
	for number := range largestFirst {
		largestFirst[number] = number
	}
	slices.SortStableFunc(largestFirst, func(a, b int) int { return halvings[a] - halvings[b] })

	held := make(map[string]float64) // by node, in shards that never split; sums of powers of two, and so exact
	leads := make(map[string]int)
	for _, number := range largestFirst {
		voters := emptiestNodes(s, held)
		for _, id := range voters {
			held[id] += math.Ldexp(1, -halvings[number])
		}
		slices.SortStableFunc(voters, func(a, b string) int { return leads[a] - leads[b] })
		leads[voters[0]]++
		s.Shards[number].Voters = voters
	}
}

// emptiestNodes chooses the voters of one shard.
func emptiestNodes(s *cluster.State, held map[string]float64) (voters []string) {
	candidates, inZone := s.NodeIDs(), make(map[string]int)
	for range min(s.Settings.Replicas, len(candidates)) {
		best := slices.MinFunc(candidates, func(a, b string) int {
			return cmp.Or(inZone[s.Nodes[a].Zone]-inZone[s.Nodes[b].Zone], cmp.Compare(held[a], held[b]))
		})
		voters = append(voters, best)
		candidates = slices.DeleteFunc(candidates, func(id string) bool { return id == best })
		if zone := s.Nodes[best].Zone; zone != "" {
			inZone[zone]++
		}
	}
	return voters
}
