package logstore

import (
	"context"
	"fmt"
	"time"

	"headcount/internal/wait"
)

// writeKind is a kind of write. Writes of one kind come one after the other; those of two kinds
// may overlap.
type writeKind int

const (
	writesLog writeKind = iota
	truncatesLog
	writesVote // and the term
	scrubs
	writeKinds
)

// mustWrite makes one write, and ends the process if it fails.
func (s *Store) mustWrite(kind writeKind, what string, write func() error) error {
	s.inProgress[kind].Add(1)
	err := write()
	s.inProgress[kind].Add(1)
	if err != nil {
		s.fatal(fmt.Errorf("%s: %w", what, err))
	}
	return err
}

// diskCheckEvery is how often writes in progress are checked.
const diskCheckEvery = time.Second

// WatchWrites ends the process when a write takes longer than limit. It returns when ctx ends.
//
// A replica whose disk hangs still sends and answers heartbeats (hashicorp/raft issue 503). Even once it has resigned,
// it would pass for alive, and no other node would get its shards.
func (s *Store) WatchWrites(ctx context.Context, limit time.Duration) {
	var checks stallChecks
	wait.Every(ctx, diskCheckEvery, func() {
		if d := time.Duration(checks.check(s)) * diskCheckEvery; d > limit {
			s.fatal(fmt.Errorf("group %s: a log write has not ended for %v: the disk stalls (raft.disk_stall_max)", s.group, d))
		}
	})
}

// stallChecks remembers, for each kind of write, which one was in progress at the last check, and how
// many checks since the first have found it still in progress.
type stallChecks [writeKinds]struct {
	write uint64
	again int
}

// check returns how many earlier checks found the oldest write already in progress. It counts checks
// and not time, or a process that was paused would conclude that its disk had stalled.
func (c *stallChecks) check(s *Store) (times int) {
	for kind := range c {
		last := &c[kind]
		if now := s.inProgress[kind].Load(); now != last.write || now%2 == 0 {
			last.write, last.again = now, 0
		} else {
			last.again++
		}
		times = max(times, last.again)
	}
	return times
}
