package write

import (
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
)

// roundWritesMin is the number of open writes from which rounds wait, however many shards there are. With three
// leaders, it is where they begin to wait for this node too.
const roundWritesMin = 3 * steadyWrites

// Rounds has the batches of all shards leave a node together. Each [Lane] has its own. The zero value is ready.
//
// The writers of an acknowledged batch come back for any shard, so no shard alone can tell what to
// wait for, and each would send a few writes at a time. The node can: the next round leaves when the
// last one is settled and as many writes are open again as were during it ([fillDelay]).
//
// A shard that does not answer holds up the others for at most [roundMax] with each batch
// that it begins, and it begins few: its last one goes on filling.
type Rounds struct {
	open atomic.Int64 // writes that are queued or in flight
	want atomic.Int64 // mu.delay.want, so that a write needs no lock

	mu struct {
		sync.Mutex
		lockstep
		number  uint64                    // of the next round, see [Portion]
		peak    int                       // of open, since the last round left
		batches [cluster.ShardsMax]*batch // the last of each shard in the next round
		routes  [cluster.ShardsMax]Route  // of the shards that have had a batch
	}
}

// join adds a new batch to the next round. Its sender is woken when that leaves.
func (r *Rounds) join(q *Batcher, b *batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b.round = r.mu.join(q.wake[b.lane], q.Shards())
	b.round.unsettled++
	r.mu.batches[q.Shard], r.mu.routes[q.Shard] = b, q.Route
}

// added counts a write, which may be the first of its batch.
func (r *Rounds) added(first bool) {
	if r.open.Add(1) == r.want.Load() || first {
		r.advance()
	}
}

// settled notes the end of a batch, before its writers hear of it.
func (r *Rounds) settled(b *batch) {
	r.mu.Lock()
	r.mu.peak = max(r.mu.peak, int(r.open.Add(-int64(b.count)))+b.count)
	r.mu.number = max(r.mu.number, b.NextRound)
	b.round.unsettled--
	if r.mu.batches[b.shard] == b {
		r.mu.batches[b.shard] = nil
	}
	if last := r.mu.last; last != nil && last.unsettled == 0 {
		r.mu.last = nil
		r.mu.delay.start(r.mu.peak, 2*time.Since(last.began), last.shards)
		r.want.Store(int64(r.mu.peak))
	}
	r.mu.Unlock()
	r.advance()
}

// advance lets the next round leave, now or when it is due.
func (r *Rounds) advance() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.mu.hasNext() {
		return
	}
	open, shards := int(r.open.Load()), r.mu.next.shards
	if max(open, r.mu.delay.want) >= min(2*(shards-1), roundWritesMin) { // fewer writes would hardly share an entry
		if in := r.mu.timeLeft(open); in > 0 {
			r.mu.recheckIn(in, r.advance)
			return
		}
		if shards > 1 {
			assignPortions(r.mu.batches[:], r.leaders(shards), r.mu.number, open)
		}
	}
	clear(r.mu.batches[:])
	r.mu.peak = 0
	r.mu.leave()
}

// leaders returns the leader of each shard, "" where it is not known. The caller holds mu.
func (r *Rounds) leaders(shards int) []string {
	leaders := make([]string, shards)
	for shard, route := range r.mu.routes[:shards] {
		if route != nil {
			leaders[shard], _ = route.Leader()
		}
	}
	return leaders
}
