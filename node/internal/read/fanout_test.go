package read

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/shards"
)

func numberedShards(count int) (all []*shards.Shard) {
	for number := range count {
		all = append(all, &shards.Shard{Number: uint32(number)})
	}
	return all
}

func TestReadsShareABoundOnOpenRequests(t *testing.T) {
	for _, test := range []struct{ reads, weight, wantOpen int64 }{
		{1, 1, cluster.ShardsMax},
		{1, 16, 1 + fanOutMax/16},
		{1, fanOutMax + 1, 1},
		{32, 1, 32 + fanOutMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, answer := newFanOut(new(wait.Workers)), make(chan struct{})
			var asked atomic.Int64
			var reads sync.WaitGroup
			for range test.reads {
				reads.Go(func() {
					_ = f.each(t.Context(), numberedShards(cluster.ShardsMax), test.weight, func(context.Context, *shards.Shard) error {
						asked.Add(1)
						<-answer
						return nil
					})
				})
			}
			synctest.Wait()
			open := asked.Load()
			close(answer)
			reads.Wait()
			if open != test.wantOpen || asked.Load() != test.reads*cluster.ShardsMax {
				t.Errorf("%+v: %d requests were open, and %d were made", test, open, asked.Load())
			}
			if !f.room.TryAcquire(fanOutMax) {
				t.Errorf("%+v: room was lost", test)
			}
		})
	}
}

func TestTheFirstFailureEndsTheOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, began := newFanOut(new(wait.Workers)), time.Now()
		var ended atomic.Int64
		err := f.each(t.Context(), numberedShards(16), fanOutMax/4, func(ctx context.Context, s *shards.Shard) error {
			defer ended.Add(1)
			if s.Number == 3 {
				return errInFlux
			}
			wait.Pause(ctx, time.Hour)
			return ctx.Err()
		})
		if !errors.Is(err, errInFlux) || time.Since(began) > 0 || ended.Load() != 5 || !f.room.TryAcquire(fanOutMax) {
			t.Errorf("%v after %v and %d requests", err, time.Since(began), ended.Load())
		}
	})
}

func TestConcurrentAnswersHaveEveryUserOnce(t *testing.T) {
	c := &core{Core: &shards.Core{Document: &cluster.State{Birth: &cluster.Birth{Shards: 1}}, Shards: numberedShards(2)}}
	parent, child := c.Shards[0], c.Shards[1]
	split := stamp{Shape: fsm.Shape{Children: 0b10}}
	for name, test := range map[string]struct {
		stamps map[*shards.Shard]stamp
		want   error
	}{
		"before the split":               {map[*shards.Shard]stamp{parent: {}}, nil},
		"after it":                       {map[*shards.Shard]stamp{parent: split, child: {}}, nil},
		"the child was not asked":        {map[*shards.Shard]stamp{parent: split}, errInFlux},
		"the parent still has its users": {map[*shards.Shard]stamp{parent: {}, child: {}}, errInFlux},
	} {
		if err := c.coverExactly(nil, test.stamps); !errors.Is(err, test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
