package fsm_test

import (
	"testing"

	"headcount/fsm"
)

func TestOutboxShareCountsWhatIsFromBeforeTheSplit(t *testing.T) {
	for _, blockBytes := range []int64{1, 1 << 20} { // all in sealed blocks, all in the open one
		config := shardConfig
		config.BlockBytes = blockBytes
		s := &shard{t: t, replica: newReplica(config)}
		s.propose(settings{Revision: 1, SegmentsMax: 1, OutboxBytesMax: 1 << 20, OutboxWindowBytesMax: 1 << 20})
		write := func(prefix string) {
			for i := range 20 {
				s.write(noon, fsm.Record{Op: fsm.OpPut, ID: []byte(numbered(prefix, i)), Segment: []byte("s"), Expiry: noon + day})
			}
		}
		want := func(held, owed int64) {
			t.Helper()
			if got := s.OutboxShare(); got != (fsm.OutboxShare{Halvings: 1, OwnHalvings: 1, HeldBytes: held, OwedBytes: owed}) {
				t.Errorf("blocks of %d: %+v, want %d held and %d owed", blockBytes, got, held, owed)
			}
		}
		write("copied")
		s.propose(ack(s.index))
		write("owed")
		before := s.Stats()
		if got := s.split(config.Shard + 1).OutboxShare(); got != (fsm.OutboxShare{Halvings: 1}) {
			t.Errorf("the child has %+v", got)
		}
		write("later")
		want(before.OutboxWindowBytes+before.OutboxBytes, before.OutboxBytes)
		s.propose(ack(s.index))
		want(before.OutboxWindowBytes+before.OutboxBytes, 0)
		s.propose(settings{Revision: 2, OutboxBytesMax: 1 << 20})
		want(0, 0)
	}
}
