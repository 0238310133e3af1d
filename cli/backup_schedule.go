package cli

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/cli/internal/retention"
	"headcount/internal/access"
	"headcount/internal/finding"
	"headcount/internal/metric"
	"headcount/node"
	"headcount/node/backup"
)

// backupRetry is how long after a failure the next backup is tried, if none is due earlier.
const backupRetry = time.Minute

// A backup is overdue when it has been due for backup.every, within these bounds. Writing it may take so long.
const (
	backupGraceMin = 10 * time.Second
	backupGraceMax = time.Hour
)

// scheduledBackups writes the backups that cluster.yml schedules. The first ready node writes them, not a leader, so that they
// usually stay on one host. If nodes disagree about which node that is, an extra backup is written.
type scheduledBackups struct {
	current atomic.Pointer[backupState]

	written, failed atomic.Uint64
	took            atomic.Int64 // nanoseconds, of the last that this process has written
}

type backupState struct {
	last     backup.File // in this node's backup.to
	failure  error       // of its last attempt, unless another node has made up for it
	failedAt time.Time   // by the cluster's clock

	// overdueAt is when the next backup is overdue, by this process's clock; zero: never. It is a deadline and no
	// verdict, so that it also passes while a directory that hangs holds up this node's loop.
	overdueAt time.Time
}

func (s *scheduledBackups) state() backupState { return *cmp.Or(s.current.Load(), new(backupState)) }

// change updates the state. Only the goroutine of run may call it.
func (s *scheduledBackups) change(do func(*backupState)) {
	state := s.state()
	do(&state)
	s.current.Store(&state)
}

func (s *scheduledBackups) findings(f *files) []finding.Finding {
	switch state := s.state(); {
	case f.current.Load().config.Backup.To == "":
	case state.failure != nil:
		return []finding.Finding{finding.New(finding.BackupFailed, "the node's last backup failed: %s", oneLine(state.failure)).On(f.self.ID)}
	case !state.overdueAt.IsZero() && time.Now().After(state.overdueAt):
		return []finding.Finding{finding.New(finding.BackupFailed, "a scheduled backup is overdue").
			Advise("the first ready node makes the backups: check that a node is ready, that its cluster.yml has backup.to, and that the backup directory or S3 responds")}
	}
	return nil
}

func (s *scheduledBackups) collect(ch chan<- prometheus.Metric) {
	metric.BackupTimestampSeconds.Send(ch, float64(s.state().last.At))
	metric.Backups.Send(ch, float64(s.written.Load()), "written")
	metric.Backups.Send(ch, float64(s.failed.Load()), "failed")
	if took := s.took.Load(); took > 0 {
		metric.BackupDurationSeconds.Send(ch, time.Duration(took).Seconds())
	}
}

func isFailedAttempt(f finding.Finding) bool { return f.Code == finding.BackupFailed && f.Node != "" }

// overdueAfter returns when the backup that follows an instant is overdue.
func overdueAfter(t time.Time, every time.Duration) time.Time {
	return t.Truncate(every).Add(every + min(max(every, backupGraceMin), backupGraceMax))
}

func (s *scheduledBackups) run(ctx context.Context, n *node.Node, f *files, logger *slog.Logger) {
	var (
		dir       retention.Place
		every     time.Duration
		since     time.Time // this node has followed the schedule; it may not have heard of a backup from before
		elsewhere int64     // the latest backup of another node, also of one that has ended since
		retryAt   time.Time
	)
	for ticks := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		schedule := f.current.Load().config.Backup
		if schedule.To == "" {
			s.current.Store(nil)
			dir = retention.Place{}
			continue
		}
		status, now := n.Status(), n.Now()
		if here := (retention.Place{Path: schedule.To, Incarnation: status.Cluster.Incarnation}); here != dir {
			dir, since, elsewhere, retryAt = here, now, 0, time.Time{}
			s.current.Store(&backupState{last: dir.Last(ctx)})
			continue // until the nodes have told each other
		}
		// A backup would give a new date to users who were erased since. A cluster that merely cannot read PostgreSQL is
		// backed up, because its outbox may be the only copy of some writes.
		if n.AwaitsResync() {
			since = now
			s.change(func(state *backupState) { state.overdueAt = time.Time{} })
			continue
		}
		if schedule.Every != every {
			every, since = schedule.Every, now
		}
		writer := ""
		for _, other := range status.Nodes {
			if other.ID != f.self.ID {
				elsewhere = max(elsewhere, other.Backup.At)
			}
			if other.Alive && len(other.NotReady) == 0 {
				writer = cmp.Or(writer, other.ID)
			}
		}
		latest := max(elsewhere, s.state().last.At)
		s.change(func(state *backupState) {
			state.overdueAt = time.Now().Add(overdueAfter(time.Unix(max(latest, since.Unix()), 0), every).Sub(now))
			if slices.ContainsFunc(status.Findings, isFailedAttempt) { // which says why none is written
				state.overdueAt = time.Time{}
			}
			if elsewhere >= state.failedAt.Truncate(every).Unix() {
				state.failure = nil
			}
		})
		if due := latest < now.Truncate(every).Unix(); writer != f.self.ID || !due || now.Before(retryAt) {
			continue
		}
		began := time.Now()
		upload, cancel := context.WithTimeout(ctx, max(every, backupGraceMax)) // for a store that is slow, but never silent
		last, err := dir.Add(upload, now, schedule.Keep, func(file io.Writer) error { return writeBackup(ctx, n, file) })
		cancel()
		s.current.Store(&backupState{last: cmp.Or(last, s.state().last), failure: err, failedAt: now})
		if err != nil {
			s.failed.Add(1)
			retryAt = now.Add(min(backupRetry, every))
			logger.Error("a backup failed", "err", err)
		} else {
			s.written.Add(1)
			s.took.Store(int64(time.Since(began)))
			access.Audit(logger, "backup", "subject", s.state().last.Path)
		}
	}
}

func writeBackup(ctx context.Context, n *node.Node, to io.Writer) error {
	stream, err := n.Backup(node.Read{Linearizable: true})
	if err != nil {
		return err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { _ = stream.Close() })()
	_, err = io.Copy(to, stream)
	return err
}
