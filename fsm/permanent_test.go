package fsm_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
)

func TestAPermanentMembershipOutlastsEveryTick(t *testing.T) {
	for _, width := range []int64{1, minute, 60 * minute} {
		config := shardConfig
		config.BucketSeconds = width
		s := &shard{t: t, replica: newReplica(config)}
		s.propose(shardSettings)
		s.wantStatuses(s.write(noon, put("ann", "RU", noon+day), put("ann", "RU", fsm.Never), put("ann", "RU", noon+2*day), put("bob", "RU", noon+day), suppress("bob", fsm.Never)),
			fsm.Created, fsm.Renewed, fsm.Unchanged, fsm.Created, fsm.Erased)
		for _, now := range []int64{noon + 2*day, noon + 3_000*day, math.MaxUint32 * width} {
			s.tick(now, now)
			if err := restore(s.Machine, snapshotOf(t, s.Machine)); err != nil {
				t.Fatal(err)
			}
			s.wantStatuses(s.write(now, put("bob", "RU", fsm.Never)), fsm.Suppressed)
			s.wantCounts(now, map[string]int64{"RU": 1})
			s.wantUser(now, "ann", fsm.Membership{Segment: "RU", Expiry: fsm.Never})
		}
		s.wantStatuses(s.write(noon, remove("ann", "RU")), fsm.Deleted)
		s.wantCounts(noon, map[string]int64{})
	}
}

func TestPermanentMembershipsTakeNoMoreMemory(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	bytesWith := func(percent int) int64 {
		s, r := newShard(t), rand.New(rand.NewPCG(1, 0))
		s.propose(settings{Revision: 2, SegmentsMax: 100})
		records := make([]fsm.Record, 1_000)
		for range 150 {
			for i := range records {
				records[i] = put(numbered("user", r.IntN(15_000)), numbered("segment", r.IntN(100)), noon+1+r.Int64N(14*day))
				if r.IntN(100) < percent {
					records[i].Expiry = fsm.Never
				}
			}
			s.write(noon, records...)
		}
		return s.UsedBytes()
	}
	without := bytesWith(0)
	for _, percent := range []int{1, 5, 100} {
		with := bytesWith(percent)
		t.Logf("%d bytes with %d%% permanent, %d without", with, percent, without)
		if with > without {
			t.Errorf("%d%% permanent memberships take memory from the others", percent)
		}
	}
}
