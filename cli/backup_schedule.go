package cli

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"headcount/access"
	"headcount/backup"
	"headcount/node"
)

// backupRetry is how long after a failure the next backup is tried, if none is due earlier.
const backupRetry = time.Minute

// scheduledBackups writes the backups of cluster.yml. That is up to the first node that is ready, and not to a
// leader, so that they lie on one host as a rule. If nodes disagree about who that is, there is one too many.
type scheduledBackups struct {
	current atomic.Pointer[backupState]
}

type backupState struct {
	last    backup.File // in this node's directory
	failure error       // of its last attempt
}

func (s *scheduledBackups) state() backupState { return *cmp.Or(s.current.Load(), new(backupState)) }

func (s *scheduledBackups) run(ctx context.Context, n *node.Node, f *files, logger *slog.Logger) {
	var (
		dir     backup.Dir
		latest  int64 // of any node, also of one that has ended since
		retryAt time.Time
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
			dir = backup.Dir{}
			continue
		}
		status, now := n.Status(), n.Now()
		if here := (backup.Dir{Path: schedule.To, Incarnation: status.Cluster.Incarnation}); here != dir {
			dir, latest, retryAt = here, 0, time.Time{}
			s.look(dir, nil)
			continue // until the nodes have told each other
		}
		writer := ""
		for _, other := range status.Nodes {
			if latest = max(latest, other.Backup.At); other.Alive && len(other.NotReady) == 0 {
				writer = cmp.Or(writer, other.ID)
			}
		}
		due := latest < now.Truncate(schedule.Every).Unix()
		if !due && writer != f.self.ID && s.state().failure != nil { // another node has made up for it
			s.look(dir, nil)
		}
		if writer != f.self.ID || !due || now.Before(retryAt) {
			continue
		}
		err := dir.Add(now, schedule.Keep, func(file io.Writer) error { return writeBackup(ctx, n, file) })
		if s.look(dir, err); err != nil {
			retryAt = now.Add(min(backupRetry, schedule.Every))
			logger.Error("a backup failed", "err", err)
		} else {
			access.Audit(logger, "backup", "subject", s.state().last.Path)
		}
	}
}

func (s *scheduledBackups) look(dir backup.Dir, failure error) {
	state := backupState{failure: failure}
	if files := dir.List(); len(files) > 0 {
		state.last = files[len(files)-1]
	}
	s.current.Store(&state)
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
