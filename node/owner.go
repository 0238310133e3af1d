package node

import "time"

// A shard is the [replica.Owner] of its replica.

// Advanced implements [replica.Owner].
func (s *shard) Advanced() { s.advanced.Notify() }

// Changed implements [replica.Owner].
func (s *shard) Changed() {
	s.advanced.Notify()
	s.recheck.Notify()
	s.node.changed.Notify()
}

// IsLed implements [replica.Owner].
func (s *shard) IsLed() bool { return s.health.isLed() }

// StopsAnswering implements [replica.Owner].
func (s *shard) StopsAnswering(asOf time.Time) { s.mirror.TakeOver(asOf) }

// Vacates implements [replica.Owner].
func (s *shard) Vacates() { s.frozen.close() }

// Halved implements [replica.Owner].
func (s *shard) Halved() { s.node.memory.garbage.Notify() }
