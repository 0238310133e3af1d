package throttle

import (
	"testing"
	"testing/synctest"
	"time"

	"headcount/node/internal/write"
	"headcount/pg/lag"
)

const lagMax = 5 * time.Second

// shards is what a throttle sees of a cluster.
type shards struct {
	lagMax  time.Duration
	passed  map[uint32]uint64
	failing bool
}

func (s *shards) throttle() *Throttle {
	return &Throttle{
		LagMax:   func() time.Duration { return s.lagMax },
		Progress: func() (map[uint32]uint64, bool) { return s.passed, s.failing },
	}
}

// Twelve senders on three nodes could post 600,000 records a second. Here, an index counts records.
func TestACopyOfAnySpeedStaysBusyAndClose(t *testing.T) {
	const stepsPerSecond, steps, records = 10, 1200, 5000
	for _, perSecond := range []uint64{20_000, 50_000, 200_000} {
		synctest.Test(t, func(t *testing.T) {
			s := shards{lagMax: lagMax, passed: map[uint32]uint64{0: 0}}
			nodes := []*Throttle{s.throttle(), s.throttle(), s.throttle()}
			var senders [12]struct {
				isAhead func() bool
				sent    uint64
			}
			var written, copied, backlogMax uint64
			for step := range steps {
				for i := range senders {
					if sender := &senders[i]; sender.isAhead == nil || !sender.isAhead() {
						written += records
						sender.sent += records
						sender.isAhead = nodes[i%len(nodes)].Add([]write.ShardIndex{{Index: written}}, records)
					}
				}
				backlogMax = max(backlogMax, written-copied)
				time.Sleep(time.Second / stepsPerSecond)
				copied = min(copied+perSecond/stepsPerSecond, written)
				if step%5 == 0 { // a report
					s.passed = map[uint32]uint64{0: copied}
				}
			}
			could, longest := perSecond*steps/stepsPerSecond, time.Duration(backlogMax)*time.Second/time.Duration(perSecond)
			t.Logf("at %d records/s, %d of %d were copied, and one waited %v", perSecond, copied, could, longest)
			if copied < could*95/100 || longest > 2*lagMax {
				t.Error("the copy was idle, or too far behind")
			}
			for i, sender := range senders {
				if sender.sent < written/uint64(len(senders))/3 {
					t.Errorf("sender %d has sent only %d of %d", i, sender.sent, written)
				}
			}
		})
	}
}

func TestWhoWaits(t *testing.T) {
	const many = 100_000
	type passed = map[uint32]uint64
	for name, c := range map[string]struct {
		before, additions int // of a request at index 10 of two shards, and of the next
		after             time.Duration
		then              shards
		waits             bool
	}{
		"behind many records":       {many, 65, time.Second, shards{lagMax, passed{0: 1, 1: 1}, false}, true},
		"behind an old record":      {100, 65, lagMax + time.Second, shards{lagMax, passed{0: 1, 1: 1}, false}, true},
		"behind a few":              {100, many, time.Second, shards{lagMax, passed{0: 1, 1: 1}, false}, false},
		"small":                     {many, 64, time.Second, shards{lagMax, passed{0: 1, 1: 1}, false}, false},
		"copied":                    {many, many, time.Second, shards{lagMax, passed{0: 10, 1: 10}, false}, false},
		"copied in one shard":       {many, many, time.Second, shards{lagMax, passed{0: 10, 1: 1}, false}, true},
		"turned off":                {many, many, time.Second, shards{0, passed{0: 1, 1: 1}, false}, false},
		"PostgreSQL is down":        {many, many, time.Second, shards{lagMax, passed{0: 1, 1: 1}, true}, false},
		"no leader":                 {many, many, time.Second, shards{lagMax, passed{0: 1}, false}, false},
		"one shard is stuck":        {many, many, lag.StuckAfter, shards{lagMax, passed{0: 15, 1: 1}, false}, false},
		"a child awaits its parent": {many, many, lag.StuckAfter, shards{lagMax, passed{0: 2, 1: 1}, false}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := shards{lagMax: lagMax, passed: passed{0: 1, 1: 1}}
			throttle := s.throttle()
			throttle.Add([]write.ShardIndex{{Shard: 0, Index: 10}, {Shard: 1, Index: 10}}, c.before)
			isAhead := throttle.Add([]write.ShardIndex{{Shard: 0, Index: 20}}, c.additions)
			time.Sleep(c.after)
			s = c.then
			if waits := isAhead != nil && isAhead(); waits != c.waits {
				t.Errorf("%s: waits is %t", name, waits)
			}
		})
	}
}
