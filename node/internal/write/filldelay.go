package write

import "time"

// How long a batch that could be sent waits to fill, at most.
const (
	fillDelayMax   = 5 * time.Millisecond  // for each shard: a round costs a batch of each
	fillDelayLimit = 50 * time.Millisecond // with any number of shards
)

// fillDelay decides how long a batch waits for more, once nothing else keeps it from being
// sent. It is used twice: for the [Rounds] of a node, and for the [Gate] of a leader.
//
// A batch costs about the same whatever its size: three syncs and a dozen context switches.
// When one is acknowledged, its writers send their next writes within moments. A batch sent at
// that instant would miss them, and the writers would split into two groups that take turns
// with half-sized batches. So the next batch waits until it has as many as were acknowledged
// and as were queued already, for a few round trips at most. A single writer never waits: one
// was acknowledged, and one is there.
type fillDelay struct {
	want  int       // how many to wait for
	until time.Time // at the latest
}

// start begins the delay of the next batch, in a cluster of so many shards.
func (d *fillDelay) start(want int, latest time.Duration, shards int) {
	d.want, d.until = want, time.Now().Add(min(latest, time.Duration(shards)*fillDelayMax, fillDelayLimit))
}

// left returns how much longer a batch of n waits, 0 if it is to be sent now.
func (d *fillDelay) left(n int) time.Duration {
	if n >= d.want {
		return 0
	}
	return max(time.Until(d.until), 0)
}
