package write

import "headcount/cluster"

// Portion tells a leader which round a batch belongs to, and how much of it has arrived. The parts of the batches that
// one round has for one leader add up to [wholePortion], so the leader's [Gate] knows when it has all of them.
//
// A batch with the zero Portion is neither held nor waited for. It is a retry, or did not wait for its round, or comes
// from a node that writes too little to have a batch for this leader in every round.
type Portion struct {
	Round uint64 // the highest [Delivery.NextRound] that the node has got
	Parts int
}

const (
	// wholePortion is a number of parts that allows one for each shard.
	wholePortion = cluster.ShardsMax

	// steadyWrites is how many writes a leader must get from a node's round, on average, to wait for that node.
	// At this number, 2% of the rounds have none for it.
	steadyWrites = 4
)

// assignPortions gives the batches of a round their portions. Both slices are indexed by shard, and a shard may lack a
// batch or a leader. writes is how many the node has open.
func assignPortions(batches []*batch, leaders []string, round uint64, writes int) {
	type destination struct {
		shards int
		first  *batch // has what the others leave of the whole portion
	}
	byLeader := make(map[string]destination)
	for _, leader := range leaders {
		byLeader[leader] = destination{shards: byLeader[leader].shards + 1}
	}
	for shard, leader := range leaders {
		b, to := batches[shard], byLeader[leader]
		switch {
		case b == nil || leader == "" || writes*to.shards < steadyWrites*len(leaders):
		case to.first == nil:
			b.portion = Portion{round, wholePortion}
			byLeader[leader] = destination{to.shards, b}
		default:
			b.portion = Portion{round, 1}
			to.first.portion.Parts--
		}
	}
}
