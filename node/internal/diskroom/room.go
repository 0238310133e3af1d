package diskroom

import (
	"cmp"
	"math"
	"slices"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
)

const (
	// reserveMin is the least room that additions leave to removals and erasures, beside that of the snapshots.
	reserveMin = 64 << 20
	// growthFactor bounds what a byte of the log takes of a disk's room. It may also be in the spooled outbox, in a
	// snapshot, and in the room for the next snapshot.
	growthFactor = 4
	// unknownRoom is the room assumed for a node whose file system does not tell its size.
	unknownRoom = math.MaxInt64
)

// kind is a kind of write. The kinds are refused in this order as a disk fills.
type kind int

const (
	additions kind = iota
	removals
	erasures
	kinds
)

func kindOf(op fsm.Op) kind {
	switch {
	case op.IsPut(), op == fsm.OpLoadMember:
		return additions
	case op == fsm.OpDelete:
		return removals
	default:
		return erasures
	}
}

// Kept returns how many bytes of a disk must stay free for additions to be accepted.
func Kept(d peers.DiskRoom) int64 { return keptFrom(additions, d) }

// keptFrom returns how much of a disk a kind of write leaves free.
func keptFrom(k kind, d peers.DiskRoom) int64 {
	logs := int64(d.Replicas+1) * groups.LogFileBytes // one is that of the cluster group
	reserve := reserveMin + d.SnapshotBytes/8
	switch k {
	case additions:
		return logs + d.SnapshotBytes + reserve
	case removals:
		return logs + d.SnapshotBytes + reserve/2
	default:
		return logs
	}
}

// disks has the disk room of the nodes that answer, by node. The value is nil if a node does not tell.
type disks map[string]*peers.DiskRoom

// voterRoom is the room that one voter has for a kind of write.
type voterRoom struct {
	node     string
	bytes    int64
	replicas int // that share it
}

// roomOfMajority returns the voter that decides: the one with the least room in the majority with the most. A voter that
// does not answer is part of no majority, so each of the others is needed.
func (all disks) roomOfMajority(shard cluster.Shard, k kind) voterRoom {
	voters := slices.DeleteFunc(shard.Nodes(), func(id string) bool { return slices.Contains(shard.Arriving, id) })
	var rooms []voterRoom
	for _, id := range voters {
		if d, answers := all[id]; d != nil {
			rooms = append(rooms, voterRoom{id, d.FreeBytes - keptFrom(k, *d), max(d.Replicas, 1)})
		} else if answers {
			rooms = append(rooms, voterRoom{id, unknownRoom, 1})
		}
	}
	if len(rooms) == 0 {
		return voterRoom{"", unknownRoom, 1}
	}
	slices.SortStableFunc(rooms, func(a, b voterRoom) int { return cmp.Compare(b.bytes, a.bytes) })
	return rooms[min(len(voters)/2, len(rooms)-1)]
}
