package replica

import (
	"math/rand/v2"
	"slices"
	"testing"

	"headcount/fsm"
)

// A shard is written now and then, and PostgreSQL has each write at once, if there is one. No write may stay in the
// files for more than three fifths of the time, which leaves the rest for the work, and purges must be rare.
func TestPurgesAreDueInTime(t *testing.T) {
	const schedule, born, seconds = purgeSchedule(300), 1_000_000, 6000
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		copies, every := seed%2 == 0, 1+random.IntN(1<<random.IntN(11))
		var p purges
		p.since.Store(born)
		h, count := fsm.Horizon{Index: 1, Time: born}, 0
		var window, files []int64 // when their writes were made
		for now := int64(born); now < born+seconds; now++ {
			if random.IntN(every) == 0 {
				h.Index, h.Time, files = h.Index+1, now, append(files, now)
				if copies {
					window = append(window, now)
				}
			}
			for ; len(window) > 0 && window[0] < now-schedule.windowSeconds(); window = window[1:] {
				h.Index, h.Dropped = h.Index+1, h.Dropped+1
			}
			if h.Window = 0; len(window) > 0 {
				h.Window = window[0]
			}
			if _, helps := p.look(schedule, h, now); helps {
				p.done(h, random.Float64())
				files, count = slices.Clone(window), count+1
			}
			if len(files) > 0 && now-files[0] > int64(schedule)*3/5 {
				t.Fatalf("seed %d: a write is in the files after %d seconds", seed, now-files[0])
			}
		}
		if count > 6*seconds/int(schedule) {
			t.Errorf("seed %d: %d purges", seed, count)
		}
	}
}

func TestPurgeIsOwedButNotRepeatedWhileNobodyTrims(t *testing.T) {
	var p purges
	p.since.Store(100)
	h := fsm.Horizon{Index: 5, Time: 100, Window: 100}
	p.done(h, 0)
	h.Index++
	if owed, helps := p.look(10, h, 200); !owed || helps {
		t.Errorf("owed: %t, helps: %t", owed, helps)
	}
}

// A leader's snapshot may go further back than this replica's own files.
func TestPurgeIsDueByTheOldestSnapshot(t *testing.T) {
	var p purges
	p.done(fsm.Horizon{Index: 5, Time: 1000}, 0)
	p.restore(fsm.Horizon{Index: 6, Time: 1000, Window: 900})
	now := fsm.Horizon{Index: 7, Time: 1001}
	p.restore(now)
	if _, helps := p.look(200, now, 1001); !helps {
		t.Error("no purge is due")
	}
}
