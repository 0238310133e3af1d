package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/fsm"
)

// The copy takes only the first entry of a batch if that changes a large segment, and asks for the others again.
func TestEntriesWaitForTheirBatchToFillOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine, index := fsm.New(fsm.Config{BucketSeconds: 60, BlockBytes: outboxBlockBytes}), uint64(0)
		apply := func(entry []byte) uint64 {
			index++
			machine.Apply(&raft.Log{Index: index, Term: 1, Data: entry})
			return index
		}
		empty := func() uint64 {
			record := fsm.AppendRecord(nil, fsm.Record{Op: fsm.OpEmpty, Segment: []byte("s")})
			return apply(fsm.AppendBatch(fsm.AppendBatchHeader(nil, 0), fsm.Batch{Origin: "n1", Epoch: 1, Sequence: index, Count: 1, Records: record}))
		}
		outbox := (&Replica{Machine: machine}).Outbox()
		next := func(after uint64, wantRows int, wantDelay time.Duration) {
			t.Helper()
			began := time.Now()
			b, err := outbox.Next(t.Context(), after, 1000)
			if delay := time.Since(began); err != nil || len(b.Indexes) != wantRows || b.Indexes[0] != after+1 || delay != wantDelay {
				t.Errorf("after %d: %v in %v, %v; want %d rows in %v", after, b.Indexes, delay, err, wantRows, wantDelay)
			}
		}
		apply(fsm.AppendSettings(nil, fsm.Settings{Revision: 1, SegmentsMax: 1, OutboxBytesMax: 1 << 20}))
		start, first, second := apply(fsm.AppendAck(nil, 0)), empty(), empty()
		next(start, 2, batchDelay)
		next(first, 1, 0)
		third := empty()
		next(second, 1, batchDelay)

		awaited := empty()
		outbox.of.HurryCopy()
		next(third, 1, 0)
		empty()
		next(awaited, 1, batchDelay)
	})
}
