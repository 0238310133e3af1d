package node

import "time"

// Age returns how old a local read may be now: how long ago this node last heard from the leader of a
// shard, of that shard for which it is longest. Below a second it is an upper bound.
//
// It costs little then: one look at each shard's leader serves all reads of the next second.
func (n *Node) Age(now time.Time) time.Duration {
	at := now.Sub(n.started)
	if age := at - time.Duration(n.heard.Load()); age < time.Second {
		return age
	}
	c := n.core.Load()
	if c == nil {
		return 0 // it answers no reads
	}
	heard := at
	for _, s := range c.established() {
		heard = min(heard, at-s.silence())
	}
	n.heard.Store(int64(heard))
	return at - heard
}

// silence says for how long neither this node's replica nor its mirror has had word from a leader.
func (s *shard) silence() time.Duration {
	silence := time.Since(s.node.started) - time.Duration(s.mirror.heard.Load())
	if r := s.serving(); r != nil {
		return min(silence, r.silence())
	}
	return silence
}
