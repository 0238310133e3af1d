package fsm

import (
	"encoding/binary"
	"errors"
	"math"

	"headcount/fsm/internal/table"
)

// A restore first fills the table, and counts its memberships when all frames have come.

var errCrowded = errors.New("a member comes twice, or the members are not spread as hashes are")

// beginPrepared reads the rest of the first header of version 8.
func (x *restorer) beginPrepared(d *decoder) error {
	watermark, bytes := d.uvarint(), d.seconds()
	if watermark > math.MaxUint32 {
		return errors.New("watermark out of bounds")
	}
	x.state.setWatermark(uint32(watermark))
	x.state.table.Reserve(bytes)
	x.prepared, x.reserved = true, true
	return d.end()
}

// reserve prepares the table for the members that the segments have announced. The number of users is not known,
// so it assumes the least.
func (x *restorer) reserve() {
	const bytesPerMember, bytesPerUser, membersMax = 5, 8, 1 << 32
	var members, users int64
	for _, seg := range x.byNumber {
		members, users = members+min(seg.members, membersMax), max(users, min(seg.members, membersMax))
	}
	x.state.table.Reserve(members*bytesPerMember + users*bytesPerUser)
	x.reserved = true
}

func (x *restorer) addMembers(d *decoder) error {
	if !x.reserved {
		x.reserve()
	}
	if err := x.decodeRuns(d, false); err != nil {
		return err
	}
	if !x.state.table.AddAll(x.sorter.Sort(x.members)) {
		return errCrowded
	}
	return nil
}

func (x *restorer) changeMembers(d *decoder) error {
	if err := x.decodeRuns(d, true); err != nil {
		return err
	}
	var p table.Place
	for _, change := range x.members {
		switch x.state.table.Find(&p, change.Key, change.Segment); {
		case change.Bucket == 0 && p.Bucket == 0:
			return errors.New("a member is removed that is not there")
		case change.Bucket == 0:
			x.state.table.Remove(&p)
		case !x.state.table.Set(&p, change.Bucket):
			return errCrowded
		}
	}
	return nil
}

// decodeRuns reads the members of a frame into x.members.
func (x *restorer) decodeRuns(d *decoder, changes bool) error {
	x.members = x.members[:0]
	for len(d.data) > 0 {
		head := d.bytes(runHeaderBytes, runHeaderBytes)
		if d.err != nil {
			return d.err
		}
		number := uint64(binary.LittleEndian.Uint32(head))
		run := d.bytes(memberBytes*int(binary.LittleEndian.Uint16(head[4:])), frameBytesMax)
		if d.err != nil {
			return d.err
		}
		if x.byNumber[number] == nil && !x.prepared {
			return errors.New("members of no segment")
		}
		for seg := x.segment(number); len(run) > 0; run = run[memberBytes:] {
			k, ok := table.MakeKey(binary.LittleEndian.Uint64(run), binary.LittleEndian.Uint16(run[8:]))
			bucket := binary.LittleEndian.Uint32(run[10:])
			if !ok || !x.isInBounds(bucket) && (!changes || bucket != 0) {
				return errors.New("member out of bounds or drained")
			}
			x.members = append(x.members, table.Membership{Key: k, Segment: seg.number, Bucket: bucket})
		}
	}
	return nil
}

// isInBounds reports whether a member may end in a bucket. In version 8, the watermark may be yet to move.
func (x *restorer) isInBounds(bucket uint32) bool {
	highest := uint64(x.state.watermark) + reach
	if !x.begun {
		highest += reach
	}
	return bucket > x.state.watermark && uint64(bucket) <= highest
}

// countMembers adds the memberships of the table to their segments, and to the digest.
func (x *restorer) countMembers() error {
	st := x.state
	st.table.SetUneven(false)
	if x.prepared {
		x.removeUnnamed()
	}
	for leaf := range st.table.All() {
		x.members = leaf.AppendTo(x.members[:0])
		for _, m := range x.members {
			switch {
			case m.Bucket <= st.watermark:
				st.sweep.wanted = true
			case !x.isInBounds(m.Bucket):
				return errors.New("member out of bounds")
			default:
				st.enter(st.numbered[m.Segment], m.Key, m.Bucket)
			}
		}
	}
	st.settle()
	x.seen[1] = uint64(st.members)
	return nil
}

// removeUnnamed removes the segments that ended while the snapshot was written, with their members.
func (x *restorer) removeUnnamed() {
	st := x.state
	for _, seg := range x.byNumber {
		if !seg.named {
			st.freeNumber(seg.segment)
		}
	}
	for from, more := uint64(0), len(st.freeNumbers) > 0; more; more = from != 0 {
		from, _ = st.table.Sweep(from, func(m table.Membership) bool { return st.numbered[m.Segment] == nil })
	}
}
