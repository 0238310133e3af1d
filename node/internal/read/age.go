package read

import (
	"sync/atomic"
	"time"
)

// ageReuse is for how long one look at all shards serves while some shard is old.
const ageReuse = 100 * time.Millisecond

// ageCache is the last look at the ages of all shards. Its times are nanoseconds after [Env.Started].
type ageCache struct {
	asOf       atomic.Int64 // a moment before which this node has all writes
	reuseUntil atomic.Int64 // for an asOf that is old
}

// Age returns the age of this node's most outdated shard. The result is cached for all reads until the age reaches a
// second, and for at least ageReuse.
func (rd *Reader) Age(now time.Time) time.Duration {
	at := now.Sub(rd.Started)
	if age := at - time.Duration(rd.age.asOf.Load()); age < time.Second || at < time.Duration(rd.age.reuseUntil.Load()) {
		return age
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
	rd.age.asOf.Store(int64(at - age))
	if age >= time.Second {
		rd.age.reuseUntil.Store(int64(at + ageReuse))
	}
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
