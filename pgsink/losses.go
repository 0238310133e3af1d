package pgsink

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
	"headcount/internal/pgurl"
	"headcount/internal/wait"
	"headcount/pgsink/internal/database"
)

const (
	// lossesReadMax bounds one reading, with connecting. The server gives up sooner.
	lossesReadMax = 10 * time.Second

	// quarantineCountMax is how many rows are counted. That takes milliseconds, however large the table is.
	quarantineCountMax = 10_000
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

const sqlSumQuarantine = `
SELECT count(*), count(*) FILTER (WHERE op = 'erase'), count(*) FILTER (WHERE op = 'delete'), coalesce(max(at), 'epoch'),
  EXISTS (SELECT FROM quarantine ORDER BY number DESC OFFSET $1)
FROM (SELECT op, at FROM quarantine ORDER BY number DESC LIMIT $1) AS newest`

// readLosses does not migrate: only the copy knows when a database without tables is the right one.
func (s *Sink) readLosses(ctx context.Context) (l Losses, err error) {
	ctx, cancel := context.WithTimeout(ctx, lossesReadMax)
	defer cancel()
	// Each table gets its own transaction, so that the error names what has failed.
	brief := pgurl.Tx{Snapshot: true, Settings: map[string]string{"statement_timeout": "3s"}} // a locked table must not tie up a connection
	err = s.health.Transact(ctx, brief, func(tx pgx.Tx) error {
		has, err := pglayout.ReadCopy(ctx, tx, "")
		l.GapShards, l.LatestGap = has.GapShards, has.LatestGap
		return err
	})
	if err != nil {
		return l, fmt.Errorf("read the gaps: %w", err)
	}
	err = s.health.Transact(ctx, brief, func(tx pgx.Tx) error {
		q := &l.Quarantine // not prepared, because a plan from when the table was small would sort all of it
		return tx.QueryRow(ctx, sqlSumQuarantine, pgx.QueryExecModeExec, quarantineCountMax).Scan(&q.Rows, &q.Erasures, &q.Deletions, &q.Latest, &q.More)
	})
	if err != nil {
		return l, fmt.Errorf("count the quarantine: %w", err)
	}
	return l, nil
}

// lossesReading is the outcome of [Sink.readLosses].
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
		l, err := s.readLosses(ctx)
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
