package logstore

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headcount/raftgroup/internal/rafttest"
)

func TestChecksCountAWriteThatHangs(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir(), WAL)
	defer closeStore(t, s)
	s.wal.mu.Lock() // every append takes it
	s.StoreBehind(commands(1, 1))
	rafttest.Eventually(t, "the write to begin", func() bool { return s.inProgress[writesLog].Load() == 1 })
	var checks stallChecks
	for want := range 3 {
		if times := checks.check(s); times != want {
			t.Errorf("%d earlier checks found the write that hangs, want %d", times, want)
		}
	}
	s.wal.mu.Unlock()
	s.Wait(1)
	if times := checks.check(s); times != 0 {
		t.Errorf("%d earlier checks found a write that has ended", times)
	}
}

func TestOnlyAWriteBeyondTheLimitEndsTheProcess(t *testing.T) {
	const limit = 10 * time.Second
	for took, want := range map[time.Duration]bool{limit: false, limit + 3*diskCheckEvery: true} {
		synctest.Test(t, func(t *testing.T) {
			var ended atomic.Bool
			s := &Store{fatal: func(error) { ended.Store(true) }}
			go s.WatchWrites(t.Context(), limit)
			for range 3 {
				must(t, s.mustWrite(writesVote, "writing", func() error { time.Sleep(took); return nil }))
			}
			if ended.Load() != want {
				t.Errorf("writes take %v, and the process ends: %v", took, ended.Load())
			}
		})
	}
}
