package node

import (
	"sync/atomic"
	"time"
)

// ageReuse is for how long one look at all shards serves while some shard is old.
const ageReuse = 100 * time.Millisecond

// ageCache is the last look at the ages of all shards. Its times are nanoseconds after since.
type ageCache struct {
	since      time.Time
	asOf       atomic.Int64 // a moment before which this node has all writes
	reuseUntil atomic.Int64 // for an asOf that is old
}

// Age returns how old a local read may be now: it includes every write that was committed so long ago, in all
// shards. It is an upper bound.
//
// It costs little: one look at each shard serves all reads until the age is a second, and at least for ageReuse.
func (n *Node) Age(now time.Time) time.Duration {
	at := now.Sub(n.age.since)
	if age := at - time.Duration(n.age.asOf.Load()); age < time.Second || at < time.Duration(n.age.reuseUntil.Load()) {
		return age
	}
	c := n.core.Load()
	if c == nil {
		return 0 // it answers no reads
	}
	var age time.Duration
	for _, s := range c.shards {
		if c.answerer(s) == s {
			age = max(age, s.age())
		}
	}
	n.age.asOf.Store(int64(at - age))
	if age >= time.Second {
		n.age.reuseUntil.Store(int64(at + ageReuse))
	}
	return age
}

// UserAge is [Node.Age] for a read of one user, which only that user's shard answers.
func (n *Node) UserAge(id []byte) time.Duration {
	c := n.core.Load()
	if c == nil {
		return 0
	}
	return c.answerer(c.shardOf(id)).age()
}

// age returns that of [shard.counts]; if there are none, for how long this node has been without.
func (s *shard) age() time.Duration {
	mirrored := s.mirror.Age()
	switch r := s.serving(); {
	case r == nil:
		return mirrored
	case s.mirror.Tally() == nil:
		return r.Age()
	default:
		return min(mirrored, r.Age())
	}
}
