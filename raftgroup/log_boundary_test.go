package raftgroup

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

// A follower that is paused just after a split gets the first append twice.
func TestAppendsMayOverlapTheSnapshot(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, s *scripted) {
		h := seeded().then(seedIndex, 20)
		for i, after := range []uint64{seedIndex, seedIndex, seedIndex - 2, 0} {
			s.mustAppend(h, after, 10+uint64(i), 20)
		}
		s.mustAppend(h, 2, 4, 20)
		s.awaitState(h, 13)
		if s.append(seeded(), 2, 4, 4) {
			t.Error("a leader of an earlier term is followed")
		}
	})
}

func TestALateSnapshotTakesNothingAway(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, s *scripted) {
		h := seeded().then(seedIndex, 20)
		s.mustAppend(h, seedIndex, 20, 12)
		for _, index := range []uint64{seedIndex, 15, 10} {
			must(t, s.sendSnapshot(h.snapshot(index)))
		}
		s.awaitState(h, 15)
		s.restart()
		s.mustAppend(h, 20, 20, 20)
		s.awaitState(h, 20)
	})
}

func TestASnapshotReplacesAConflictingLog(t *testing.T) {
	t.Parallel()
	for _, index := range []uint64{seedIndex + 1, 15, 20, 25} {
		eachWay(t, func(t *testing.T, s *scripted) {
			old := seeded().then(seedIndex, 20)
			s.mustAppend(old, seedIndex, 20, 0)
			h := old.then(seedIndex, 30)
			must(t, s.sendSnapshot(h.snapshot(index)))
			s.wantLogOf(h)
			s.mustAppend(h, index, 30, 30)
			s.awaitState(h, 30)
		})
	}
}

func TestAFailedSnapshotLeavesATrueLog(t *testing.T) {
	t.Parallel()
	s := startScripted(t, LogInWAL)
	old := seeded().then(seedIndex, 20)
	s.mustAppend(old, seedIndex, 20, 0)
	h := old.then(14, 30)
	request, _ := h.snapshot(15)
	_ = s.sendSnapshot(request, iotest.ErrReader(io.ErrUnexpectedEOF))
	rafttest.Eventually(t, "the conflicting entries to go", func() bool { return s.LastIndex() == 14 })
	s.mustAppend(h, 14, 30, 30)
	s.awaitState(h, 30)
}

// The snapshot is on disk then, but the machine does not have its entries.
func TestASnapshotThatIsNotRestoredCoversNothing(t *testing.T) {
	t.Parallel()
	s, h := startScripted(t, LogInWAL), seeded().then(seedIndex, 20)
	request, _ := h.snapshot(15)
	if s.sendSnapshot(request, bytes.NewReader(bytes.Repeat([]byte{'x'}, int(request.Size)))) == nil {
		t.Fatal("a snapshot that the machine cannot read is accepted")
	}
	if s.append(h, 15, 15, 15) {
		t.Error("the replica confirms an entry that it lacks")
	}
}

func TestARestartDropsTheLogThatASnapshotReplaced(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ snapshot, last uint64 }{
		"longer": {15, 15}, "shorter": {25, 25}, "before a gap": {25, 28},
	} {
		for _, kind := range []LogStoreKind{LogInWAL, LogInBolt} {
			t.Run(fmt.Sprint(name, "/", kind), func(t *testing.T) {
				t.Parallel()
				s, old := startScripted(t, kind), seeded().then(seedIndex, 20)
				s.mustAppend(old, seedIndex, 20, 0)
				h := old.then(seedIndex, 30)
				sink, err := s.snapshots.Create(raft.SnapshotVersionMax, c.snapshot, h.term(), configurationOf("n1", "n2"), seedIndex, s.leader)
				must(t, err)
				must(t, testSnapshot(h.state(c.snapshot)).Persist(sink))
				for _, l := range h.entries(c.snapshot, c.last) {
					must(t, s.store.StoreLog(l))
				}
				s.restart()
				s.wantLogOf(h)
				s.restart()
				s.mustAppend(h, c.last, 30, 30)
				s.awaitState(h, 30)
			})
		}
	}
}

func TestCompactingAnEmptyLogIsNoDamage(t *testing.T) {
	t.Parallel()
	s, h := startScripted(t, LogInWAL), seeded().then(seedIndex, 200)
	s.mustAppend(h, seedIndex, 2*trailingEntriesMin, 0)
	must(t, s.sendSnapshot(h.snapshot(200)))
	s.snapshot(t.Context())
	s.restart()
	s.awaitState(h, 200)
}

// Requests of a series of leaders come in any order, twice or never, between restarts and the replica's
// own snapshots. It keeps what it has confirmed, and ends with the last leader's state.
func TestAFollowerConvergesWhateverOrderRequestsComeIn(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, s *scripted) {
		seed := uint64(time.Now().UnixNano())
		t.Logf("seed %d", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		between := func(low, high uint64) uint64 { return low + random.Uint64N(high-low+1) }
		h, commit, confirmed := seeded(), uint64(seedIndex), uint64(seedIndex)
		for range 12 {
			old, oldCommit, common := h, commit, between(commit, h.last())
			h, confirmed = h.then(common, common+between(1, 60)), min(confirmed, common)
			commit = between(commit, h.last())
			for range 8 {
				s.mustAppend(h, confirmed, confirmed, 0)
				switch n := random.IntN(10); {
				case n < 4:
					after := between(0, h.last())
					if last := between(max(after, 1), h.last()); s.append(h, after, last, between(0, commit)) {
						confirmed = max(confirmed, last)
					} else if after <= confirmed {
						t.Fatalf("an append after %d is rejected, and %d was confirmed", after, confirmed)
					}
				case n < 7:
					index := between(max(seedIndex, oldCommit-5), commit)
					must(t, s.sendSnapshot(h.snapshot(index)))
					confirmed = max(confirmed, index)
				case n == 7:
					if s.append(old, 0, old.last(), oldCommit) || s.sendSnapshot(old.snapshot(oldCommit)) == nil {
						t.Fatal("a leader of an earlier term is followed")
					}
				case n == 8:
					s.snapshot(t.Context())
				default:
					s.restart()
				}
			}
		}
		s.mustAppend(h, confirmed, h.last(), h.last())
		s.awaitState(h, h.last())
		s.wantLogOf(h)
	})
}
