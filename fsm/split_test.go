package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
)

// split splits a shard, and returns the child.
func (s *shard) split(number uint32) (child *shard) {
	s.OnSplit(func(_ uint32, build func() *fsm.Machine) {
		child = &shard{t: s.t, index: s.index, replica: newReplica(shardConfig)}
		child.Machine = build()
	})
	s.index++
	s.apply(s.index, fsm.AppendSplit(nil, number))
	return child
}

// restored returns a copy of the shard that is made from its snapshot.
func (s *shard) restored(number uint32) *shard {
	config, snapshot := shardConfig, new(bytes.Buffer)
	config.Shard = number
	write, release := s.Freeze()
	defer release()
	other := &shard{t: s.t, index: s.index, sequence: s.sequence, replica: newReplica(config)}
	if err := errors.Join(write(snapshot), other.Restore(io.NopCloser(snapshot))); err != nil {
		s.t.Fatal(err)
	}
	return other
}

// A family of shards that split at random gets all that one whole shard gets, and must add up to it.
func TestSplitShardsAddUp(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		whole, family, now := newShard(t), []*shard{newShard(t)}, int64(noon)
		title := func() []byte { return []byte(numbered("s", random.IntN(1+random.IntN(1+random.IntN(40))))) }
		for step := range uint64(80) {
			now += random.Int64N(minute)
			records := make([]fsm.Record, 300)
			for i := range records {
				op := []fsm.Op{fsm.OpDelete, fsm.OpErase, fsm.OpSuppress, fsm.OpPut}[min(random.IntN(30), 3)]
				records[i] = fsm.Record{Op: op, ID: []byte(numbered("u", random.IntN(5000))), Segment: title(), Expiry: now + random.Int64N(60*minute)}
			}
			wantOneOwner(whole, family, now, records)
			switch i, all := random.IntN(len(family)), append([]*shard{whole}, family...); random.IntN(8) {
			case 0:
				number, twin := shardConfig.Shard+uint32(len(family)), family[i].restored(shardConfig.Shard+uint32(i))
				family = append(family, family[i].split(number))
				if twin.split(number).Stats() != family[len(family)-1].Stats() || twin.Stats().Digest != family[i].Stats().Digest {
					t.Fatalf("seed %d, step %d: two replicas split differently", seed, step)
				}
				if family[i].split(number) != nil {
					t.Fatal("a repeated entry splits again")
				}
			case 1:
				family[i] = family[i].restored(shardConfig.Shard + uint32(i))
			case 2:
				for _, s := range all {
					s.tick(now, now)
				}
			case 3:
				r := fsm.Record{Op: fsm.OpReplace, Segment: title(), With: title(), Number: step + 1}
				for _, s := range all {
					s.write(now, r)
				}
			}
			if got, want := totals(now, family...), totals(now, whole); !maps.Equal(got, want) {
				t.Fatalf("seed %d, step %d: %v, want %v", seed, step, got, want)
			}
		}
	}
}

// wantOneOwner writes to all: one shard of the family gives each record the status that the whole one does.
func wantOneOwner(whole *shard, family []*shard, now int64, records []fsm.Record) {
	got := make([]fsm.Status, len(records))
	for _, s := range family {
		for i, status := range s.write(now, records...) {
			if status != fsm.Moved {
				got[i] += status
			}
		}
	}
	whole.wantStatuses(got, whole.write(now, records...)...)
}

// totals adds up counts, forecasts and history.
func totals(now int64, shards ...*shard) map[string]int64 {
	sums := map[string]int64{}
	for _, s := range shards {
		s.Counts(now, func(title string, n int64) { sums[title] += n })
		s.CountsAt(now, now+20*minute, func(title string, n int64) { sums[title+" later"] += n })
		history := s.SegmentHistory([]byte("s-0"), 0, now)
		for _, c := range history {
			sums[fmt.Sprint(c.At, " of ", len(history))] += c.Count
		}
	}
	return sums
}

func TestPostgresGetsTheParentsRowsFirst(t *testing.T) {
	parent, id := newShard(t), []byte("u")
	for !fsm.PositionOf(shardConfig.HashKey, id).GoesToChild(0) {
		id = append(id, 'u')
	}
	parent.write(noon, fsm.Record{Op: fsm.OpPut, ID: id, Segment: []byte("s"), Expiry: noon + day})
	written := parent.index
	grandchild := parent.split(8).split(9)
	if got := grandchild.OutboxAfter(); !maps.Equal(got, map[uint32]uint64{7: written}) || len(parent.OutboxAfter()) > 0 {
		t.Errorf("the grandchild waits for %v, the parent for %v", got, parent.OutboxAfter())
	}
	if !parent.Owned(written, id) || parent.Owned(parent.index, id) || parent.Stats().OutboxRows != 1 {
		t.Error("the user must be the parent's up to the split, and no longer")
	}
}
