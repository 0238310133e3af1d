package write

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headcount/fsm"
)

// startShards runs the batchers of one node. commit takes the time that a shard's batch takes.
func startShards(t *testing.T, shards int, commit func(ctx context.Context, shard int)) (all []*Batcher) {
	shared := new(ByLane[Rounds])
	for shard := range shards {
		q := startBatcher(t, time.Minute, func(ctx context.Context, b fsm.Batch) (Delivery, error) {
			commit(ctx, shard)
			return applied(b)
		})
		q.Shard, q.Rounds, q.Shards = uint32(shard), shared, func() int { return shards }
		all = append(all, q)
	}
	return all
}

func TestWritersOfAllShardsShareRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const shards, writers, writes = 8, 100, 20
		var batches atomic.Int32
		all := startShards(t, shards, func(_ context.Context, shard int) {
			batches.Add(1)
			time.Sleep(time.Duration(1+shard) * time.Millisecond)
		})
		var writing sync.WaitGroup
		for seed := range uint64(writers) {
			writing.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				for range writes {
					time.Sleep(time.Duration(random.IntN(1000)) * time.Microsecond)
					_ = write(t, all[random.IntN(shards)], "u")
				}
			})
		}
		writing.Wait()
		if got, most := int(batches.Load()), shards*(writes+5); got > most {
			t.Errorf("%d batches, want at most %d", got, most)
		}
	})
}

func TestASilentShardHoldsUpOnlyTwoRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startShards(t, 2, func(ctx context.Context, shard int) {
			if shard == 0 {
				<-ctx.Done()
			}
		})
		began := time.Now()
		for range 50 {
			if _, err := all[0].Add(Small, put("u", "s", nextWeek), nil, false); err != nil {
				t.Fatal(err)
			}
			if err := write(t, all[1], "u"); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > 2*roundMax {
			t.Errorf("the other shard's writes took %v", took)
		}
	})
}
