package write

import (
	"fmt"
	"strings"

	"headcount/fsm"
)

// Lane keeps small requests apart from bulk ones, all the way to the log. Each lane has its own batches, senders,
// [Rounds] and [Gate], and its own entry in flight. So neither waits for more of the other than that entry, and neither
// can starve the other. While only one lane is in use, the other costs nothing.
//
// Priority within one lane would gain less: a single write would still wait for the entry in flight, and then for all
// the bulk records that share its own.
type Lane uint8

// The lanes. Writes in different ones are applied in either order, like all writes that are in flight together.
const (
	Small Lane = iota
	Bulk
	lanes
)

// ByLane has one T for each lane.
type ByLane[T any] [lanes]T

// smallRecordsMax is the size of the largest small request. Applying it takes a fraction of the time of a sync.
const smallRecordsMax = 64

// LaneFor returns the lane of a request with so many records.
func LaneFor(records int) Lane {
	if records <= smallRecordsMax {
		return Small
	}
	return Bulk
}

// fewWrites is up to how many small writes go ahead at once while there are bulk ones. An entry of theirs is applied
// after the bulk entry in flight, so a write that waited for it, at its node and again at the leader, would wait for
// three bulk entries. More writes than this are worth collecting: each entry costs a sync.
const fewWrites = 4

// senders returns how many batches of a node and shard may be in flight in the lane. All but the first are for batches
// that are full or go ahead: others wait for the first to come back, and grow.
func (l Lane) senders() int { return ByLane[int]{Small: fewWrites, Bulk: 2}[l] }

// bulkSuffix ends the names of the senders of [Bulk], which is how a leader knows a batch's lane. The size of a batch
// would not tell: many single writes make a large one, and a bulk request that spreads over many shards makes small
// ones. To a leader without lanes, it is a name like any other.
const bulkSuffix = "b"

// origin returns the name of one of the lane's senders.
func (l Lane) origin(instance string, sender int) string {
	return fmt.Sprintf("%s/%d%s", instance, sender, ByLane[string]{Bulk: bulkSuffix}[l])
}

func laneOf(b fsm.Batch) Lane {
	if strings.HasSuffix(b.Origin, bulkSuffix) {
		return Bulk
	}
	return Small
}
