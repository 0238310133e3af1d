package pgsink

import (
	"context"
	"time"

	"headcount/internal/wait"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/readback"
)

// Losses are the writes that the database says it lacks, whichever node or cluster has noted them.
type Losses struct {
	GapShards  []int     // that have a gap, in order
	LatestGap  time.Time // by the database's clock
	Quarantine Quarantine
}

// Quarantine sums up the newest rows of that table.
type Quarantine struct {
	Rows, Erasures, Deletions int
	More                      bool      // there are older rows, which are not counted
	Latest                    time.Time // by the database's clock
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
		case !logged && ctx.Err() == nil && !database.IsSchemaMissing(err): // that is so at every first start
			logged = true
			s.o.Logger.Warn("this node cannot tell whether PostgreSQL has gaps or quarantined rows; trying again", "error", err)
		}
		s.losses.Store(&lossesReading{l, err, began})
	})
}

// Losses returns what [Sink.WatchLosses] has read within the last seconds, and whether it has. It never waits.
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
