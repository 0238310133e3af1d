package shards

import "time"

// A shard is the [replica.Owner] of its replica.

// Advanced implements [replica.Owner].
func (s *Shard) Advanced() { s.advanced.Notify() }

// Changed implements [replica.Owner].
func (s *Shard) Changed() {
	s.advanced.Notify()
	s.recheck.Notify()
	s.set.Changed.Notify()
}

// IsLed implements [replica.Owner].
func (s *Shard) IsLed() bool { return s.Health.IsLed() }

// StopsAnswering implements [replica.Owner].
func (s *Shard) StopsAnswering(asOf time.Time) { s.Mirror.TakeOver(asOf) }

// Vacates implements [replica.Owner].
func (s *Shard) Vacates() { s.Frozen.Close() }

// Halved implements [replica.Owner].
func (s *Shard) Halved() { s.set.Garbage.Notify() }
