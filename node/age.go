package node

import "time"

// ageReuse is for how long one look at all shards serves while some shard is old.
const ageReuse = 100 * time.Millisecond

// Age returns how old a local read may be now: it includes every write that was committed so long ago, in all
// shards. It is an upper bound.
//
// It costs little: one look at each shard serves all reads until the age is a second, and at least for ageReuse.
func (n *Node) Age(now time.Time) time.Duration {
	at := now.Sub(n.started)
	if age := at - time.Duration(n.asOf.Load()); age < time.Second || at < time.Duration(n.askAgeAt.Load()) {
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
	n.asOf.Store(int64(at - age))
	if age >= time.Second {
		n.askAgeAt.Store(int64(at + ageReuse))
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
	mirrored := time.Since(s.node.started) - time.Duration(s.mirror.asOf.Load())
	switch r := s.serving(); {
	case r == nil:
		return mirrored
	case s.mirror.tally.Load() == nil:
		return r.age()
	default:
		return min(mirrored, r.age())
	}
}
