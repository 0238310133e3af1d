package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"headcount/fsm"
)

// A trim may cut at any entry, of an outbox of any length, in memory or on disk. A snapshot then has exactly the IDs
// that are left, and a replica that restores it goes on alike.
func TestTrimLeavesNoOlderID(t *testing.T) {
	config := shardConfig
	config.BlockBytes = 100 // four entries
	id := func(i int64) string { return fmt.Sprintf("user-%02d", i) }
	for written := range int64(10) {
		for copied := range written + 1 {
			for old := range written + 1 {
				s := &shard{t: t, replica: newReplica(config)}
				s.UseSpool(fsm.Spool{Dir: t.TempDir(), MemoryBytes: old % 2 << 20, FloodBytes: 1 << 20})
				s.propose(settings{Revision: 1, SegmentsMax: 1, OutboxBytesMax: 1 << 20, OutboxWindowBytesMax: 1 << 20})
				for i := range written {
					s.write(noon+i, put(id(i), "RU", noon+day))
				}
				s.propose(ack(1 + copied))
				s.spool()
				s.propose(trim(noon + old))

				data, gone := snapshotOf(t, s.Machine), min(old, copied)
				for i := range written {
					if bytes.Contains(data, []byte(id(i))) != (i >= gone) {
						t.Fatalf("%d written, %d copied, %d old: the snapshot is wrong about %s", written, copied, old, id(i))
					}
				}
				if h := s.Horizon(); gone < copied && h.Since() != noon+gone || gone == copied && h.Since() != h.Time {
					t.Fatalf("%d written, %d copied, %d old: the horizon is %+v", written, copied, old, h)
				}
				other := &shard{t: t, replica: newReplica(config), index: s.index, sequence: s.sequence}
				if err := restore(other.Machine, data); err != nil {
					t.Fatalf("%d written, %d copied, %d old: %v", written, copied, old, err)
				}
				s.writeUsers(0, 5)
				other.writeUsers(0, 5)
				if s.Stats().Digest != other.Stats().Digest {
					t.Fatalf("%d written, %d copied, %d old: the replicas differ", written, copied, old)
				}
			}
		}
	}
}
