package cluster

import (
	"fmt"
	"math"
	"slices"
)

// This file decides the splits of cluster.split_at: auto. Shards never merge, and each makes writes more expensive, so
// there are only two reasons for another: see [Room.Spread] and [Relieves].

const (
	// unevenMax is how many times the least possible fraction of the users the fullest node may hold.
	unevenMax = 1.25
	// spreadBytesMin is the smallest shard that is split for an even spread. A further shard takes about as much
	// memory as moving half of a smaller one would free.
	spreadBytesMin = 16 << 20

	// A node is short of memory above pressureShort of its budget, where the alert MemoryFilling fires. Then every
	// split counts that lowers its pressure by the factor pressureGain.
	pressureShort = 0.85
	pressureGain  = 1.05
	// fullGain replaces pressureGain when memory is full, and shards are small already.
	fullGain = 1.02
	// fullShardsPerNode bounds the splits that relieve full memory. More would gain a few per cent at most, and slow all
	// writes down.
	fullShardsPerNode = 3

	// processorsPerShard is what a saturated shard keeps busy: one applies its entries, and one receives its writes.
	processorsPerShard = 2
)

// spread is how the users lie on the nodes with some number of shards, once all moves are over.
type spread struct {
	shards   int
	pressure float64 // the largest part of its memory budget that a node uses
	unused   int     // nodes that hold nothing
	fullest  float64 // the largest fraction of the users that a node holds
}

func (o spread) fits() bool { return o.pressure <= 1 }

// Spread returns the fewest shards that spread the users evenly over the nodes. It is a pure function.
//
// It splits the widest shard again and again in a trial, lets [Plan] move the replicas, and compares the outcomes with
// each other: first by memory if that is short, then by the nodes that stay unused, then by the fullest node. So
// it asks for no split that zones or memory limits would make useless. Only full memory is a reason for smaller shards
// than an even spread needs.
//
// While a node is leaving or does not answer, the others may be about to change. Then only a lack of memory counts.
func (r Room) Spread(s *State) int {
	if len(s.Nodes) <= s.Settings.Replicas {
		return len(s.Shards)
	}
	t := r.newTrial(s)
	t.finishMoves()
	now, even := t.spread(), float64(s.Settings.Replicas)/float64(len(s.Nodes))
	short, settled := now.pressure > pressureShort, r.areAllStaying(s)
	if !short && (!settled || now.unused == 0 && now.fullest <= unevenMax*even) {
		return now.shards
	}
	outcomes := []spread{now}
	relieves := func(o spread) bool { return o.fits() && o.pressure*fullGain <= now.pressure }
	for len(t.state.Shards) < ShardsMax {
		widest := t.state.Widest()
		isFine := t.state.userFractions()[widest] <= (unevenMax-1)*even // a replica more or less makes no node uneven
		isStuck := !now.fits() && len(t.state.Shards) < fullShardsPerNode*len(s.Nodes) && !slices.ContainsFunc(outcomes, relieves)
		if isFine && !isStuck || !short && t.Bytes[widest] < spreadBytesMin || t.split(widest) != nil {
			break
		}
		if o := t.spread(); !isFine || relieves(o) {
			outcomes = append(outcomes, o)
		}
	}
	if slices.ContainsFunc(outcomes, spread.fits) {
		outcomes = slices.DeleteFunc(outcomes, func(o spread) bool { return !o.fits() })
	}
	outcomes = nearBest(outcomes, pressureGain, func(o spread) float64 { return max(o.pressure, pressureShort/pressureGain) })
	if settled {
		outcomes = nearBest(outcomes, 1, func(o spread) float64 { return float64(o.unused) })
		outcomes = nearBest(outcomes, unevenMax, func(o spread) float64 { return o.fullest })
	}
	return outcomes[0].shards
}

// WhyNoSpread says why the shards are not splitting for further nodes, or that they will.
func (r Room) WhyNoSpread(s *State) string {
	t := r.newTrial(s)
	switch short := t.spread().pressure > pressureShort; {
	case r.Spread(s) > len(s.Shards):
		return "the shards are due to split"
	case !r.areAllStaying(s):
		return "the shards do not split while a node is leaving or does not answer"
	case !short && t.Bytes[s.Widest()] < spreadBytesMin:
		return fmt.Sprintf("the shards split by themselves when one takes %d MiB", spreadBytesMin>>20)
	}
	return "with these nodes, zones and memory limits a split would free no memory, because each shard has a reserve of its own"
}

// nearBest keeps the outcomes whose cost is within a factor of the lowest.
func nearBest(outcomes []spread, factor float64, cost func(spread) float64) []spread {
	lowest := math.Inf(1)
	for _, o := range outcomes {
		lowest = min(lowest, cost(o))
	}
	return slices.DeleteFunc(outcomes, func(o spread) bool { return cost(o) > factor*lowest })
}

func (r Room) areAllStaying(s *State) bool {
	for id, node := range s.Nodes {
		if _, answers := r.Free[id]; !answers || node.Silent || node.State == Leaving {
			return false
		}
	}
	return true
}

func (t *trial) spread() spread {
	o, fractions := spread{shards: len(t.state.Shards)}, t.state.userFractions()
	for id := range t.state.Nodes {
		used, shards := t.usedBy(id)
		if limit := t.Limits[id]; limit > 0 {
			o.pressure = max(o.pressure, float64(used)/float64(t.Budget(limit, shards)))
		}
		if shards == 0 {
			o.unused++
		}
		held := 0.0
		for number, shard := range t.state.Shards {
			if shard.IsOn(id) {
				held += fractions[number]
			}
		}
		o.fullest = max(o.fullest, held)
	}
	return o
}

// userFractions returns, for each shard, its fraction of all users.
func (s *State) userFractions() (fractions []float64) {
	for _, halvings := range s.Halvings() {
		fractions = append(fractions, math.Ldexp(1/float64(s.Birth.Shards), -halvings))
	}
	return fractions
}

// Processors counts a node's processors. The zero value means that they are not known.
type Processors struct {
	Usable int     `json:"usable"`
	Idle   float64 `json:"idle"` // how many usable processors were idle, on average in the last seconds
}

// Relieves reports whether a saturated shard would take more writes if it were split. The halves begin on its voters,
// so each voter needs an idle processor, and enough for one more shard. It is a pure function.
func Relieves(s *State, shard int, of func(node string) Processors) bool {
	return !slices.ContainsFunc(s.Shards[shard].Voters, func(id string) bool {
		held := 0
		for _, other := range s.Shards {
			if other.IsOn(id) {
				held++
			}
		}
		p := of(id)
		return p.Idle < 1 || p.Usable < processorsPerShard*(held+1)
	})
}
