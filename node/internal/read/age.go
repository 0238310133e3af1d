package read

import (
	"sync/atomic"
	"time"
)

// ageReuse is for how long one look at all shards serves. It is short, because a shard gets older at once if its
// counts begin to come from another replica.
const ageReuse = 100 * time.Millisecond

// ageCache is the last look at the ages of all shards. Its times are nanoseconds after [Env.Started].
type ageCache struct {
	asOf       atomic.Int64 // a moment before which this node has all writes
	reuseUntil atomic.Int64
}

// Age returns the age of this node's most outdated shard. All reads share one look at the shards for up to ageReuse.
func (rd *Reader) Age(now time.Time) time.Duration {
	at := now.Sub(rd.Started)
	if at < time.Duration(rd.age.reuseUntil.Load()) {
		return at - time.Duration(rd.age.asOf.Load())
	}
	c := rd.Shards.Core()
	if c == nil {
		return 0 // it answers no reads
	}
	var age time.Duration
	for _, s := range c.Shards {
		if c.Answerer(s) == s {
			age = max(age, s.Age())
		}
	}
	reuseFor := ageReuse
	if age < time.Second { // the reuse alone must not raise the age to a second, from which clients are told
		reuseFor = min(ageReuse, time.Second-age)
	}
	rd.age.asOf.Store(int64(at - age))
	rd.age.reuseUntil.Store(int64(at + reuseFor))
	return age
}

// UserAge returns the age of one user's shard.
func (rd *Reader) UserAge(id []byte) time.Duration {
	c := rd.Shards.Core()
	if c == nil {
		return 0
	}
	return c.Answerer(c.ShardOf(id)).Age()
}
