package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// NameBytesMax bounds user IDs and segment titles, in bytes.
const NameBytesMax = 128

// Op says what a record asks for.
type Op uint8

// The ops. Their values are written to the log: never renumber them.
const (
	OpPut    Op = 1 // hold the membership until Expiry; a later expiry stays
	OpDelete Op = 2 // end one membership
	OpErase  Op = 3 // end every membership of the user

	// Programs before snapshot version 6 do not know the next three ops.
	OpSuppress Op = 4 // end every membership of the user, and refuse new ones until Expiry
	OpEmpty    Op = 5 // end every membership of the segment
	OpReplace  Op = 6 // replace the memberships of the segment with those of With, which ceases to exist

	// The load ops restore data from PostgreSQL: see load.go. Nodes before version 6 do not know them.
	OpLoadMember      Op = 7 // OpPut, whatever the limit of segments
	OpLoadSuppression Op = 8 // OpSuppress
	OpLoadSegment     Op = 9 // OpReplace, in this shard alone

	// OpPutRounded is an OpPut that PostgreSQL hears of only if it changes the membership: see rounded.go. Nodes before
	// version 8 do not know it. It is in no outbox and no snapshot.
	OpPutRounded Op = 10

	// opOrdered is in no [Record]. In the log it stands before a put or a delete, with an order value and a window: see
	// ordered.go. Nodes before version 14 do not know it.
	opOrdered Op = 11

	// Nodes before version 19 do not know the upload ops: see upload.go. They are in no outbox.
	opUploaded    Op = 12 // in no [Record]; in the log it stands before a record of an upload, with the upload's ID
	OpBeginUpload Op = 13 // remember the erasures from now on; Number is higher for a newer upload
	OpAddTarget   Op = 14 // apply the writes to the segment to a draft too
	OpEndUpload   Op = 15 // forget the upload

	// Nodes before version 19 do not know the next two ops.
	OpUnsuppress Op = 16 // end the user's suppression
	OpLoadLifted Op = 17 // OpUnsuppress, and then OpLoadSuppression unless Expiry has passed

	// opTaken is in no [Record]. In the log it stands before a put, with [Record.Taken]. Nodes before version 21 do not know it.
	opTaken Op = 18
)

// Record is one requested change. In a decoded record, ID, Segment and With alias the buffer that it was decoded from.
type Record struct {
	Op      Op
	Window  uint32 // for how many seconds the order value in Number is remembered; 0: the record is not ordered
	Expiry  int64  // when a put or a suppression ends, Unix seconds, >= 0
	ID      []byte // the user's ID, or the [UserHash] in a load; empty if the record is about a whole segment
	Segment []byte // the segment's title; empty if the record is about the whole user

	// With and Number serve replacements and loads. A replacement takes effect only if its Number is above that of the last
	// replacement. In a load, Number is the index up to which PostgreSQL had the shard. Number also holds the order value of
	// an ordered record, and the number of an [OpBeginUpload].
	With   []byte // title of the segment that takes the place of Segment
	Number uint64

	Upload uint64 // the ID of the upload that the record belongs to; 0: none

	// Taken is when the sender took a put that it has held back since, in Unix seconds; 0: just now. See erase.go.
	Taken int64
}

// NoteTaken sets [Record.Taken] if the record is a plain put. One that is ordered, or belongs to an upload, yields to erasures
// by a rule of its own.
func (r *Record) NoteTaken(at int64) {
	if r.Op.IsPut() && !r.IsOrdered() && r.Upload == 0 {
		r.Taken = at
	}
}

var errRecord = errors.New("malformed record")

// AppendRecord appends the record's encoding to dst. The caller has checked the
// lengths against [NameBytesMax] and the expiry against zero.
func AppendRecord(dst []byte, r Record) []byte {
	if r.Upload != 0 {
		dst = binary.LittleEndian.AppendUint64(append(dst, byte(opUploaded)), r.Upload)
	}
	if r.IsOrdered() {
		dst = binary.LittleEndian.AppendUint64(append(dst, byte(opOrdered)), r.Number)
		dst = binary.AppendUvarint(dst, uint64(r.Window))
	}
	if r.Taken != 0 {
		dst = binary.AppendUvarint(append(dst, byte(opTaken)), uint64(r.Taken))
	}
	dst = append(dst, byte(r.Op))
	switch r.Op {
	case OpPut, OpPutRounded, OpSuppress:
		dst = binary.AppendUvarint(dst, uint64(r.Expiry))
	case OpLoadMember, OpLoadSuppression, OpLoadLifted:
		dst = binary.AppendUvarint(dst, uint64(r.Expiry))
		dst = binary.AppendUvarint(dst, r.Number)
		dst = appendName(dst, r.ID)
	case OpReplace, OpLoadSegment:
		dst = binary.AppendUvarint(dst, r.Number)
		dst = appendName(dst, r.With)
	case OpBeginUpload:
		dst = binary.AppendUvarint(dst, r.Number)
	}
	if r.Op.hasUser() {
		dst = appendName(dst, r.ID)
	}
	if r.Op.hasSegment() {
		dst = appendName(dst, r.Segment)
	}
	return dst
}

func appendName(dst, name []byte) []byte { return append(append(dst, byte(len(name))), name...) }

// IsWholeSegment reports whether a record with this op is about a whole segment. Such a record must be alone in its batch,
// because Apply looks up several records of a batch before it applies the first. The exception is a batch that has only
// [OpLoadSegment] records.
func (o Op) IsWholeSegment() bool { return o == OpEmpty || o == OpReplace || o == OpLoadSegment }

// IsPut reports whether a record with this op adds or renews a membership for a client. The order of such records makes
// no difference.
func (o Op) IsPut() bool { return o == OpPut || o == OpPutRounded }

func (o Op) hasUser() bool { return o <= OpSuppress || o == OpPutRounded || o == OpUnsuppress }
func (o Op) hasHash() bool { return o == OpLoadMember || o == OpLoadSuppression || o == OpLoadLifted }

func (o Op) hasSegment() bool {
	const without = 1<<OpErase | 1<<OpSuppress | 1<<OpLoadSuppression | 1<<OpBeginUpload | 1<<OpEndUpload | 1<<OpUnsuppress | 1<<OpLoadLifted
	return uint32(without)>>o&1 == 0
}

// NextRecord decodes the first record of data, and returns it with the bytes that follow. The record aliases data. NextRecord
// returns an error if data is empty or the record is malformed.
func NextRecord(data []byte) (r Record, rest []byte, err error) {
	rest, err = r.decode(data)
	return r, rest, err
}

// decode is NextRecord into a record that has room already. It leaves With and Number as they
// are, unless they belong to the op.
func (r *Record) decode(data []byte) (rest []byte, err error) {
	if len(data) == 0 {
		return nil, errRecord
	}
	op := Op(data[0])
	r.Op, r.Window, r.Expiry, r.ID, r.Segment, r.Upload, r.Taken, data = op, 0, 0, nil, nil, 0, 0, data[1:]
	switch op {
	case OpPut, OpPutRounded, OpSuppress:
		expiry, n := nextExpiry(data)
		if n <= 0 || expiry > 1<<62 {
			return nil, fmt.Errorf("%w: expiry", errRecord)
		}
		r.Expiry, data = int64(expiry), data[n:]
	case OpLoadMember, OpLoadSuppression, OpLoadLifted:
		if data, err = r.decodeHashed(data); err != nil {
			return nil, err
		}
	case OpReplace, OpLoadSegment:
		number, n := binary.Uvarint(data)
		if n <= 0 {
			return nil, fmt.Errorf("%w: number", errRecord)
		}
		r.Number = number
		if r.With, data, err = nextName(data[n:]); err != nil {
			return nil, err
		}
	case opOrdered:
		return r.decodeOrdered(data)
	case opUploaded:
		return r.decodeUploaded(data)
	case opTaken:
		return r.decodeTaken(data)
	case OpDelete, OpErase, OpEmpty, OpUnsuppress:
	default:
		return nil, fmt.Errorf("%w: unknown op %d", errRecord, op)
	}
	if op.hasUser() {
		if r.ID, data, err = nextName(data); err != nil {
			return nil, err
		}
	}
	if op.hasSegment() {
		if r.Segment, data, err = nextName(data); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// windowMax bounds [Record.Window], in seconds.
const windowMax = 1 << 24

// decodeOrdered reads what follows an opOrdered.
func (r *Record) decodeOrdered(data []byte) (rest []byte, err error) {
	d := decoder{data: data}
	value, window := d.uint64(), d.length(windowMax)
	if window == 0 || len(d.data) == 0 || !Op(d.data[0]).IsPut() && Op(d.data[0]) != OpDelete { // also after any earlier error
		return nil, fmt.Errorf("%w: order", errRecord)
	}
	rest, err = r.decode(d.data)
	r.Number, r.Window = value, uint32(window)
	return rest, err
}

// decodeTaken reads what follows an opTaken.
func (r *Record) decodeTaken(data []byte) (rest []byte, err error) {
	d := decoder{data: data}
	taken := d.seconds()
	if taken == 0 || len(d.data) == 0 || !Op(d.data[0]).IsPut() { // also after any earlier error
		return nil, fmt.Errorf("%w: taken", errRecord)
	}
	rest, err = r.decode(d.data)
	r.Taken = taken
	return rest, err
}

// decodeUploaded reads what follows an opUploaded.
func (r *Record) decodeUploaded(data []byte) (rest []byte, err error) {
	d := decoder{data: data}
	id := d.uint64()
	if id == 0 || len(d.data) == 0 {
		return nil, fmt.Errorf("%w: upload", errRecord)
	}
	record := d.data
	switch r.Op = Op(d.byte()); r.Op {
	case OpPut, OpPutRounded, OpDelete, opOrdered:
		d.data, d.err = r.decode(record)
	case OpBeginUpload:
		r.Number = d.uvarint()
	case OpAddTarget:
		r.Segment, d.data, d.err = nextName(d.data)
	case OpEndUpload:
	default:
		return nil, fmt.Errorf("%w: op %d in an upload", errRecord, r.Op)
	}
	r.Upload = id
	return d.data, d.err
}

// decodeHashed reads the fields of a load that is about one user, but for its segment.
func (r *Record) decodeHashed(data []byte) (rest []byte, err error) {
	d := decoder{data: data}
	r.Expiry, r.Number = d.seconds(), d.uvarint()
	r.ID = d.bytes(int(d.byte()), NameBytesMax)
	if _, ok := ParseUserHash(r.ID); !ok { // also after any earlier error
		return nil, fmt.Errorf("%w: hashed user", errRecord)
	}
	return d.data, nil
}

// nextExpiry is [binary.Uvarint]. Instants from 1978 to 3058 have five bytes, which it reads at
// once, without a branch for each.
func nextExpiry(data []byte) (expiry uint64, n int) {
	if len(data) >= 8 {
		if x := binary.LittleEndian.Uint64(data); x&0x80_80_80_80_80 == 0x80_80_80_80 {
			return x&0x7f | x>>1&(0x7f<<7) | x>>2&(0x7f<<14) | x>>3&(0x7f<<21) | x>>4&(0x7f<<28), 5
		}
	}
	return binary.Uvarint(data)
}

func nextName(data []byte) (name, rest []byte, err error) {
	if len(data) == 0 {
		return nil, nil, errRecord
	}
	n := int(data[0])
	if n == 0 || n > NameBytesMax || n > len(data)-1 {
		return nil, nil, fmt.Errorf("%w: name of %d bytes", errRecord, n)
	}
	return data[1 : 1+n : 1+n], data[1+n:], nil
}

// checkRecords returns an error unless data is exactly count well-formed records. whole reports that a record is about a
// whole segment, and that not all records are [OpLoadSegment].
func checkRecords(data []byte, count int) (whole bool, err error) {
	var r Record
	allLoad := true
	for range count {
		if data, err = r.decode(data); err != nil {
			return whole, err
		}
		whole = whole || r.Op.IsWholeSegment()
		allLoad = allLoad && r.Op == OpLoadSegment
	}
	if len(data) != 0 {
		return whole, fmt.Errorf("%w: %d bytes after the last record", errRecord, len(data))
	}
	return whole && !allLoad, nil
}
