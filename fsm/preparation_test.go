package fsm_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/testenv"
)

const childNumber = 8

// brief is a context that ends after it was asked so many times.
type brief struct {
	context.Context
	left int
}

func (c *brief) Err() error {
	if c.left--; c.left < 0 {
		return context.Canceled
	}
	return nil
}

// advance takes so many steps of a preparation, and reports whether it has nothing left to do.
func advance(t testing.TB, p *fsm.Preparation, steps int) bool {
	t.Helper()
	err := p.Advance(&brief{t.Context(), steps})
	if err != nil && !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	return err == nil
}

func newChild() *fsm.Machine {
	config := shardConfig
	config.Shard = childNumber
	return fsm.New(config)
}

// halfOf returns the memberships of the users who go to the child, or of those who stay.
func halfOf(ends map[string]map[string]int64, child bool) map[string]map[string]int64 {
	half := map[string]map[string]int64{}
	for title, held := range ends {
		half[title] = maps.Clone(held)
		maps.DeleteFunc(half[title], func(id string, _ int64) bool {
			return fsm.PositionOf(shardConfig.HashKey, []byte(id)).GoesToChild(0) != child
		})
	}
	return half
}

// churn applies a few entries of any kind.
func (c *largeModel) churn() {
	c.clock += int64(c.r.IntN(90 * minute))
	c.write(1 + c.r.IntN(200))
	switch c.r.IntN(6) {
	case 0:
		c.tick()
	case 1, 2:
		c.changeList()
	}
}

// persistAll checks and releases the snapshots that are held.
func (c *largeModel) persistAll() {
	c.t.Helper()
	for _, h := range c.held {
		m := fsm.New(shardConfig)
		if err := restore(m, persist(c.t, h)); err != nil || m.Stats() != h.stats {
			c.t.Fatalf("a snapshot restored: %v\ngot  %+v\nwant %+v", err, m.Stats(), h.stats)
		}
		c.check(m, h.ends, h.stats.Time)
		h.Release()
	}
	c.held = nil
}

// checkHalf checks a half before and after it has swept what the split has left in it.
func (c *largeModel) checkHalf(s *shard, number uint32, ends map[string]map[string]int64) {
	c.t.Helper()
	for range 2 {
		c.check(s.Machine, ends, c.clock)
		if restored := s.restored(number); restored.Stats() != s.Stats() {
			c.t.Fatalf("shard %d is restored as\n%+v, want\n%+v", number, restored.Stats(), s.Stats())
		}
		for s.IsReclaiming() {
			s.propose(batches{now: c.clock})
		}
	}
}

// A replica is divided step by step while entries of all kinds come, and the split comes at any stage of that. It must
// answer like a plain map throughout, and end like a replica that was not prepared.
func TestPreparedSplitEqualsUnprepared(t *testing.T) {
	t.Parallel()
	ready := 0
	trials := rounds(t, 120, 16, 8)
	for seed := range uint64(trials) {
		c := newLargeModel(t, seed, []int{20_000, 2_000, 20_000, 10}[seed%4], 9)
		c.permanent = seed%5 < 3
		for range 6 {
			c.write(3_000)
			c.churn()
		}
		other, applied := c.restored(shardConfig.Shard), len(c.log)
		if c.r.IntN(2) == 0 {
			c.hold()
		}
		var draft bytes.Buffer
		p, done := c.PrepareSplit(childNumber, &draft), false
		for range c.r.IntN(20) {
			c.churn()
			if c.r.IntN(5) == 0 {
				c.hold()
			}
			done = advance(t, p, c.r.IntN(3))
			c.check(c.Machine, c.ends, c.clock)
		}
		if done {
			ready++
		}
		for _, l := range c.log[applied:] {
			if other.apply(l.index, l.data); other.Stats().Digest != l.digest {
				t.Fatalf("seed %d: the digest at entry %d depends on the preparation", seed, l.index)
			}
		}

		other.index = c.index
		child, otherChild := c.split(childNumber), other.split(childNumber)
		if c.Stats() != other.Stats() || child.Stats() != otherChild.Stats() {
			t.Fatalf("seed %d: prepared\n%+v\n%+v, not prepared\n%+v\n%+v", seed, c.Stats(), child.Stats(), other.Stats(), otherChild.Stats())
		}
		seeded := &shard{t: t, index: child.index, replica: &replica{Machine: newChild()}}
		if err := errors.Join(p.Finish(child.Machine), restore(seeded.Machine, draft.Bytes())); err != nil || seeded.Stats() != child.Stats() {
			t.Fatalf("seed %d: the prepared snapshot: %v\ngot  %+v\nwant %+v", seed, err, seeded.Stats(), child.Stats())
		}
		child.write(c.clock, put("later", "later", c.clock+day), remove("later", "later"))
		c.persistAll()
		c.checkHalf(c.shard, shardConfig.Shard, halfOf(c.ends, false))
		c.checkHalf(child, childNumber, halfOf(c.ends, true))
		c.checkHalf(seeded, childNumber, halfOf(c.ends, true))
	}
	if ready == 0 || ready == trials {
		t.Errorf("%d of %d splits found their replica ready", ready, trials)
	}
}

// The digests are those that 9df4fd8 gives. Its replicas compare them with ours during an upgrade.
func TestSplitHasTheDigestsOfEarlierReleases(t *testing.T) {
	c := newLargeModel(t, 1, 2_000, 9)
	for range 20 {
		c.write(300)
		c.churn()
	}
	child := c.split(childNumber)
	if got, want := [2]uint64{c.Stats().Digest, child.Stats().Digest}, [2]uint64{0xeee98c3e0da685ff, 0xa09b8bbe09d803c5}; got != want {
		t.Errorf("%#x, want %#x", got, want)
	}
}

// preparedChild returns a child with the number of shardConfig, and its first snapshot. That has members that
// were moved, added, renewed, removed, drained and emptied.
func preparedChild(t testing.TB) (*shard, []byte) {
	config, draft := shardConfig, new(bytes.Buffer)
	config.Shard--
	parent := &shard{t: t, replica: newReplica(config)}
	parent.propose(shardSettings)
	writeAll := func(record func(id string) fsm.Record) {
		for _, id := range busyIDs {
			parent.write(noon, record(id))
		}
	}
	for i, title := range []string{"drained", "renewed", "removed", "emptied", "kept"} {
		writeAll(func(id string) fsm.Record { return put(id, title, noon+int64(i+1)*minute) })
	}
	p := parent.PrepareSplit(shardConfig.Shard, draft)
	advance(t, p, 100)
	writeAll(func(id string) fsm.Record { return put(id, "added", noon+day) })
	writeAll(func(id string) fsm.Record { return put(id, "renewed", noon+day) })
	writeAll(func(id string) fsm.Record { return remove(id, "removed") })
	parent.write(noon, empty("emptied"))
	parent.tick(noon+minute, noon+minute)
	child := parent.split(shardConfig.Shard)
	if err := p.Finish(child.Machine); err != nil || child.Stats().Segments != 3 {
		t.Fatalf("%v, %+v", err, child.Stats())
	}
	return child, draft.Bytes()
}

// A scan that begins during the division reads three tables, of which the split gives one to another machine.
func TestAudienceOutlastsPreparedSplit(t *testing.T) {
	c := newLargeModel(t, 1, 40_000, 3)
	for range 10 {
		c.write(3_000)
	}
	advance(t, c.PrepareSplit(childNumber, io.Discard), 5)
	q := audience.Query{Expr: audience.Expr{Operands: audience.Segments(c.titles...)}, Now: c.clock, Rank: true}
	var child *shard
	checkAudience(meddle(t, func() {
		if child == nil {
			child = c.split(childNumber)
		}
		for _, s := range []*shard{c.shard, child} {
			s.write(c.clock, erase(numbered("user", c.r.IntN(c.users))), put(numbered("new", c.r.Int()), c.titles[0], c.clock+day))
			s.write(c.clock, empty(c.titles[1]))
		}
	}), t, c.Machine, q, audienceOf(q, c.ends))
}

// filled returns a shard with so many users in one segment.
func filled(t *testing.T, users int) *shard {
	s, records := newShard(t), make([]fsm.Record, 1_000)
	s.propose(settings{Revision: 2, SegmentsMax: 1})
	for user := 0; user < users; s.write(noon, records...) {
		for i := range records {
			records[i], user = put(numbered("user", user), "RU", noon+day+int64(user%20_000)*minute), user+1
		}
	}
	return s
}

func TestDivisionNeedsNoSecondCopy(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	s := filled(t, 1_000_000)
	used, mapped := s.UsedBytes(), s.MappedBytes()
	const slack = 2 * 2 << 20 // the table of each half may just have begun a huge page
	for p := s.PrepareSplit(childNumber, io.Discard); !advance(t, p, 1); {
		if s.UsedBytes() > used+used/10 || s.MappedBytes() > mapped+mapped/10+slack {
			t.Fatalf("%d bytes are used and %d mapped, and before the division %d and %d", s.UsedBytes(), s.MappedBytes(), used, mapped)
		}
	}
}

// Otherwise a preparation that waits for its disk would let the leaves of a half-filled table grow without a bound.
func TestWritesAloneFinishADivision(t *testing.T) {
	s := filled(t, 20_000)
	p := s.PrepareSplit(childNumber, io.Discard)
	for range 20 {
		s.write(noon, slices.Repeat([]fsm.Record{put("ann", "RU", noon+day)}, 600)...)
	}
	if !advance(t, p, 1) {
		t.Error("the division is not finished")
	}
}

// Each of them calls for a pass over the halves, which must not keep a replica from getting ready.
func TestSegmentsAreEmptiedDuringAPreparation(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	s := filled(t, 150_000)
	s.propose(settings{Revision: 3, SegmentsMax: 2})
	other, emptied := s.restored(shardConfig.Shard), 0
	writeBoth := func(r fsm.Record) { s.write(noon, r); other.write(noon, r) }
	p := s.PrepareSplit(childNumber, io.Discard)
	err := p.Advance(meddle(t, func() {
		if emptied++; emptied == 100 {
			writeBoth(empty("RU"))
		} else if emptied > 5_000 {
			t.Fatal("the preparation does not end")
		}
		writeBoth(put(numbered("user", emptied), "list", noon+day))
		writeBoth(empty("list"))
	}))
	if child, otherChild := s.split(childNumber), other.split(childNumber); err != nil || s.Stats() != other.Stats() || child.Stats() != otherChild.Stats() {
		t.Errorf("%v; prepared\n%+v\n%+v, not prepared\n%+v\n%+v", err, s.Stats(), child.Stats(), other.Stats(), otherChild.Stats())
	}
}

func TestSplitGoesOnWithoutItsPreparedSnapshot(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T, *shard) *fsm.Preparation{
		"the disk is full": func(t *testing.T, s *shard) *fsm.Preparation {
			p := s.PrepareSplit(childNumber, &sink{room: 100})
			advance(t, p, 1_000)
			return p
		},
		"the disk takes nothing of millions of changes": func(t *testing.T, s *shard) *fsm.Preparation {
			p, id := s.PrepareSplit(childNumber, io.Discard), "u"
			for !fsm.PositionOf(shardConfig.HashKey, []byte(id)).GoesToChild(0) {
				id += "u"
			}
			advance(t, p, 1_000)
			for range 220 {
				s.write(noon, slices.Repeat([]fsm.Record{put(id, "RU", noon+day), remove(id, "RU")}, 5_000)...)
			}
			return p
		},
		"it was for another child": func(_ *testing.T, s *shard) *fsm.Preparation { return s.PrepareSplit(childNumber+1, io.Discard) },
		"it is the second": func(_ *testing.T, s *shard) *fsm.Preparation {
			s.PrepareSplit(childNumber, io.Discard)
			return s.PrepareSplit(childNumber, io.Discard)
		},
		"a snapshot has replaced the state": func(t *testing.T, s *shard) *fsm.Preparation {
			p := s.PrepareSplit(childNumber, io.Discard)
			advance(t, p, 3)
			if err := errors.Join(restore(s.Machine, snapshotOf(t, s.Machine)), p.Advance(t.Context())); !errors.Is(err, fsm.ErrNotPreparing) {
				t.Errorf("the preparation goes on: %v", err)
			}
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			const users = 50_000
			s := filled(t, users)
			p := prepare(t, s)
			child := s.split(childNumber)
			if p.Finish(child.Machine) == nil {
				t.Error("the snapshot is finished")
			}
			if got := s.counts(noon)["RU"] + child.restored(childNumber).counts(noon)["RU"]; got != users {
				t.Errorf("the halves have %d users", got)
			}
		})
	}
}

// It would keep the sweep from running until a split that may never come.
func TestPreparationAfterItsSplitDoesNothing(t *testing.T) {
	s := filled(t, 1_000)
	child := s.split(childNumber)
	p := s.PrepareSplit(childNumber, io.Discard)
	s.write(noon, empty("RU"))
	if err := p.Advance(t.Context()); !errors.Is(err, fsm.ErrNotPreparing) || p.Finish(child.Machine) == nil || !s.IsReclaiming() {
		t.Errorf("%v; the shard reclaims: %v", err, s.IsReclaiming())
	}
}
