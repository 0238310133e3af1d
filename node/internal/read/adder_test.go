package read

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/document"
	"headcount/node/internal/mirror"
	"headcount/node/internal/replica"
	"headcount/node/internal/shards"
)

var (
	born     = time.Now().Unix()
	birth    = cluster.Birth{Incarnation: strings.Repeat("0", 32), HashKey: make([]byte, 16), Shards: 3, BucketSeconds: 60, At: born}
	nextWeek = born + 7*24*3600
)

// source is a shard's machine without Raft.
type source struct {
	*fsm.Machine
	told mirror.Cache
}

func newSource(t *testing.T, shard uint32) *source {
	m, err := replica.NewMachine(birth, shard, "", 0)
	if err != nil {
		t.Fatal(err)
	}
	m.Apply(&raft.Log{Index: 1, Data: fsm.AppendSettings(nil, fsm.Settings{Revision: 1, SegmentsMax: 1000})})
	return &source{Machine: m}
}

func (*source) Age() time.Duration { return 0 }
func (*source) Leader() string     { return "" }

func (s *source) Tally(reuseFor time.Duration) *mirror.Tally {
	return s.told.Take(s.Machine, func() int64 { return born }, birth.BucketSeconds, reuseFor)
}

func (s *source) write(r fsm.Record) {
	index := s.Index() + 1
	batch := fsm.Batch{Origin: "test", Epoch: 1, Sequence: index, Count: 1, Records: fsm.AppendRecord(nil, r)}
	s.Apply(&raft.Log{Index: index, Data: fsm.AppendBatch(fsm.AppendBatchHeader(nil, born), batch)})
}

// Segments come and go in each shard by themselves, so their positions shift, and at times nearly all are gone.
func TestAdderFollowsSegmentsThatComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &core{Core: &shards.Core{Document: &cluster.State{Birth: &birth}}}
		var sources []*source
		for number := range uint32(birth.Shards) {
			sources = append(sources, newSource(t, number))
			c.Shards = append(c.Shards, &shards.Shard{Number: number, Mirror: mirror.New(number)})
		}
		write := func(op fsm.Op, id, title string) {
			sources[document.FirstShardOf(&birth, []byte(id))].write(fsm.Record{Op: op, ID: []byte(id), Segment: []byte(title), Expiry: nextWeek})
		}
		seed := rand.Uint64()
		t.Log("seed", seed)
		r := rand.New(rand.NewPCG(seed, 0))
		held := map[[2]string]bool{}
		for round := range 40 {
			for range r.IntN(30) {
				id, title := fmt.Sprint("u", r.IntN(6)), fmt.Sprint("s", round+r.IntN(20))
				write(fsm.OpPut, id, title)
				held[[2]string{id, title}] = true
			}
			want := map[string]int64{}
			for m := range held {
				if round%10 == 9 || r.IntN(8) == 0 {
					write(fsm.OpDelete, m[0], m[1])
					delete(held, m)
				} else {
					want[m[1]]++
				}
			}
			for _, s := range c.Shards {
				s.Mirror.Refresh(func(request []byte) ([]byte, error) {
					return mirror.Answer(t.Context(), request, func(shard uint32) (*source, error) { return sources[shard], nil })
				})
			}
			for range 2 { // the second time, every position is known
				got, _, err := c.adder.sum(c, nil, born)
				if err != nil || !slices.Equal(sortLargestFirst(got), largestFirst(want)) || len(c.adder.titles) > 2*len(want) {
					t.Fatalf("round %d: %v, %v, with %d titles kept; want %v", round, got, err, len(c.adder.titles), want)
				}
			}
		}
	})
}
