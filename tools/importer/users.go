package importer

import (
	"context"
	"crypto/sha256"
	"hash"
	"hash/maphash"
	"maps"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"headcount/client"
	"headcount/tools/spool"
)

// userPartitions is into how many partitions a [userSet] is divided. One partition is in memory at a time.
const userPartitions = 1024

// userSet holds any number of IDs, in a temporary file if they are many.
type userSet struct {
	spool  *spool.Spool
	seed   maphash.Seed
	digest hash.Hash // of the IDs as they were added, with a newline after each
}

func newUserSet() *userSet {
	return &userSet{spool.New(listsMemoryMax), maphash.MakeSeed(), sha256.New()}
}

func (s *userSet) add(id string) error {
	line := []byte(id + "\n")
	s.digest.Write(line)
	return s.spool.Add(strconv.FormatUint(maphash.String(s.seed, id)%userPartitions, 10), line[:len(id)])
}

// eachBatch calls do with all IDs, each once, in batches that fit into a request. Up to windowMax calls run at once, and
// the first error ends all.
func (s *userSet) eachBatch(ctx context.Context, do func(ctx context.Context, ids []string) error) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(windowMax)
	start := func(ids []string) { calls.Go(func() error { return do(ctx, ids) }) }
	var waiting []string
	for _, key := range s.spool.Keys() {
		partition, err := s.partition(key)
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			_ = calls.Wait() // the first error of a call is the cause of ctx
			return err
		}
		for waiting = append(waiting, partition...); len(waiting) >= client.EraseUsersMax; waiting = waiting[client.EraseUsersMax:] {
			start(waiting[:client.EraseUsersMax])
		}
	}
	if len(waiting) > 0 {
		start(waiting)
	}
	return calls.Wait()
}

// partition returns the distinct IDs of one partition.
func (s *userSet) partition(key string) ([]string, error) {
	distinct := map[string]bool{}
	err := s.spool.Read(key, func(id []byte) error {
		distinct[string(id)] = true
		return nil
	})
	return slices.Sorted(maps.Keys(distinct)), err
}
