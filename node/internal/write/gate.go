package write

import (
	"slices"
	"sync"
	"time"

	"headcount/internal/wait"
)

// Gate holds the batches for all shards that a node leads, until the rounds of all nodes that write steadily have
// arrived. Each [Lane] has its own. The zero value is ready.
//
// An entry costs the same whatever its size, so each shard should get one entry for a round of all nodes. No shard
// alone can tell what to wait for: with many shards, a node's round has no batch for some of them. But it has some for
// each leader, and their portions say when all are there ([Portion]). The gate opens when as many whole portions have
// arrived as lately did, or when its delay is over ([fillDelay]). The nodes are then answered together, so their next
// rounds leave together too.
//
// Rounds have numbers, which the nodes learn from the answers, and a batch waits only for others of its own round.
// Otherwise one gate could hold a node's batch for the next round of another node, which in turn waits at a second
// gate. The leaders would then commit one after the other, and go on doing so.
//
// The gate waits only for the first entry of the last round, so a slow shard does not hold up the others here. A node
// that stops writing costs the others a few delays.
type Gate struct {
	mu struct {
		sync.Mutex
		lockstep
		number   uint64        // of the next round
		recent   [4]int        // parts at the last rounds: a node that was late once is still waited for
		patience time.Duration // of the delay, from when the first batch comes; 0: it runs already
	}
}

// enter adds a batch to its round, and has its proposer woken when that leaves. It returns nil for a batch that has no
// portion, or whose round is over.
func (g *Gate) enter(proposer wait.Wakeup, portion Portion, shards int) *round {
	if portion.Parts == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case shards == 1:
	case portion.Round < g.mu.number:
		if g.mu.last != nil { // so the next round waits for its node
			g.mu.last.unsettled += portion.Parts
		}
		return g.mu.last
	case portion.Round > g.mu.number:
		if g.mu.hasNext() {
			g.mu.leave()
		}
		g.mu.number = portion.Round
	}
	if g.mu.next == nil && g.mu.patience > 0 {
		if time.Since(g.mu.delay.until) > 10*roundMax { // nobody writes steadily any more
			clear(g.mu.recent[:])
			g.mu.delay.want = 0
		}
		g.waitFor(g.mu.delay.want, g.mu.patience, shards)
	}
	r := g.mu.join(proposer, shards)
	r.unsettled += portion.Parts
	g.advance()
	return r
}

// nextRound returns the number of the round that the gate waits for.
func (g *Gate) nextRound() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.number
}

// settled notes the end of a batch, before its node hears of it. r is what enter has returned.
func (g *Gate) settled(r *round, portion Portion) {
	if r == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if r == g.mu.last {
		g.mu.last = nil
		g.startDelay(r)
	}
	r.unsettled -= portion.Parts
	g.advance()
}

// startDelay has the next round wait for the nodes of the last one, and for those that have arrived since. None has
// been answered yet, so none is counted twice. The delay is longer than that of the nodes' rounds, which wait to fill
// as well. The caller holds mu.
//
// With several shards, a node's next round also waits for the other leaders, which takes a time that is not known
// here. So the delay begins again with the first batch.
func (g *Gate) startDelay(last *round) {
	parts := last.unsettled
	if g.mu.next != nil {
		parts += g.mu.next.unsettled
	}
	want := (parts + wholePortion - 1) / wholePortion * wholePortion // a node may have arrived in part
	latest := min(3*time.Since(last.began), fillDelayLimit)
	if last.shards > 1 {
		copy(g.mu.recent[1:], g.mu.recent[:])
		g.mu.recent[0] = want
		g.mu.patience += (latest - g.mu.patience) / 4 // a moving average
		want, latest = slices.Max(g.mu.recent[:]), g.mu.patience
	}
	g.waitFor(want, latest, last.shards)
}

// nodesPerDelay is for how many nodes [fillDelayMax] is enough. With more nodes, the last one comes later, and a leader that
// gave up on it would pay for more entries in each round, the more nodes there are.
const nodesPerDelay = 3

// waitFor starts the delay for the parts of some nodes' portions. The caller holds mu.
func (g *Gate) waitFor(parts int, latest time.Duration, shards int) {
	factor := 1
	if shards > 1 { // with one shard, the portions count batches and not nodes
		factor = max(1, parts/wholePortion/nodesPerDelay)
	}
	g.mu.delay.start(parts, latest, factor*shards)
}

// advance lets the next round leave, now or when it is due. The caller holds mu.
func (g *Gate) advance() {
	if !g.mu.hasNext() {
		return
	}
	if in := g.mu.timeLeft(g.mu.next.unsettled); in > 0 {
		g.mu.recheckIn(in, g.recheck)
		return
	}
	g.mu.number++
	g.mu.leave()
}

func (g *Gate) recheck() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.advance()
}
