package pgsink

import (
	"context"
	"time"

	"headcount/internal/wait"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/readback"
)

// Losses describes the writes that the database is recorded to lack, whichever node or cluster recorded them.
type Losses struct {
	GapShards  []int      // the shards that have a [Gap], in ascending order
	LatestGap  time.Time  // when the latest gap was recorded, by the database's clock
	Quarantine Quarantine // the rows that PostgreSQL refused
}

// Quarantine summarizes the newest 10,000 rows of the table quarantine, which holds the writes that PostgreSQL refused.
type Quarantine struct {
	Rows, Erasures, Deletions int       // the rows counted, and the erasures and deletions among them
	More                      bool      // there are older rows, which are not counted
	Latest                    time.Time // the time of the newest row, by the database's clock
}

// lossesReading is the outcome of [readback.ReadLosses].
type lossesReading struct {
	losses Losses
	err    error
	began  time.Time
}

// WatchLosses keeps [Sink.Losses] up to date until ctx ends. It takes one connection for a moment every few seconds.
func (s *Sink) WatchLosses(ctx context.Context) {
	defer s.losses.Store(nil)
	logged := false
	wait.Every(ctx, s.o.LossesEvery, func() {
		began := time.Now()
		has, quarantine, err := readback.ReadLosses(ctx, s.health)
		l := Losses{has.GapShards, has.LatestGap, Quarantine(quarantine)}
		if err != nil {
			s.health.Reset() // the remedy may be a setting of the role, which only new connections get
		}
		switch err = Explain(err); {
		case err == nil:
			_, _ = s.schema.ReadLayoutFrom(ctx, s.health) // another node may have converted the table; if this fails, writing is only slower
			s.stats.closeGaps(began, l.GapShards)
			logged = false
		case !logged && ctx.Err() == nil && !database.IsSchemaMissing(err): // the schema is missing at every first start
			logged = true
			s.o.Logger.Warn("this node cannot tell whether PostgreSQL has gaps or quarantined rows; trying again", "error", err)
		}
		s.losses.Store(&lossesReading{l, err, began})
	})
}

// Losses returns the last reading of [Sink.WatchLosses]. known is false if there is no reading, or the last reading failed.
// Losses never blocks.
func (s *Sink) Losses() (l Losses, known bool) {
	if last := s.losses.Load(); last != nil && last.err == nil {
		return last.losses, true
	}
	return l, false
}

// LossesError returns why the last reading of [Sink.WatchLosses] has failed, or nil.
func (s *Sink) LossesError() error {
	if last := s.losses.Load(); last != nil {
		return last.err
	}
	return nil
}
