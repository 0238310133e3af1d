package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"headcount/internal/record"
)

// commandVersion is the first byte of every entry. An entry of another version
// was written by a newer program: a node that meets one must stop, not guess.
const commandVersion = 1

// The kinds of entry. Their values are written to the log: never renumber them.
const (
	kindBatch    = 1
	kindTick     = 2
	kindAck      = 3
	kindSettings = 4
	kindSplit    = 5
	kindTrim     = 6
	kindNote     = 7
	kindCopy     = 8
)

// OriginBytesMax bounds the length of [Batch.Origin], in bytes.
const OriginBytesMax = 72

// batchBytesMax bounds the records of one batch, in bytes. It is far above what
// an entry should carry; a snapshot must be able to hold the batch in one frame.
const batchBytesMax = 16 << 20

var errCommand = errors.New("malformed entry")

// Batch is a run of records that one origin sends in one piece. An origin is one sender on one node.
//
// (Origin, Epoch, Sequence) identify it. An origin sends one batch at a time,
// raises Sequence for the next and Epoch when it starts anew, so the pair
// (Epoch, Sequence) only grows: the machine applies a batch when its pair is
// above the last of that origin, answers a repeat of the last from memory, and
// ignores anything older.
type Batch struct {
	Origin   string // the name of the sender: not empty, and at most [OriginBytesMax] bytes
	Epoch    uint64 // rises when the origin starts anew
	Sequence uint64 // rises with each batch of an epoch
	Count    int    // the number of records
	Records  []byte // the encoded records, see [AppendRecord]
}

// AppendBatchHeader starts an entry that carries batches. now is the leader's
// clock in Unix seconds, 0 when the leader does not trust its clock.
func AppendBatchHeader(dst []byte, now int64) []byte {
	dst = append(dst, commandVersion, kindBatch)
	return binary.AppendUvarint(dst, uint64(max(now, 0)))
}

// AppendBatch appends one batch: to an entry begun by [AppendBatchHeader], or
// alone, as it travels from the origin to the leader.
func AppendBatch(dst []byte, b Batch) []byte {
	dst = append(dst, byte(len(b.Origin)))
	dst = append(dst, b.Origin...)
	dst = binary.AppendUvarint(dst, b.Epoch)
	dst = binary.AppendUvarint(dst, b.Sequence)
	dst = binary.AppendUvarint(dst, uint64(b.Count))
	dst = binary.AppendUvarint(dst, uint64(len(b.Records)))
	return append(dst, b.Records...)
}

// CheckBatch decodes one batch from a peer and validates every record, so that Apply can trust the entry that carries it. It
// returns an error if data is not exactly one well-formed batch, or if the batch breaks the rule of [Op.IsWholeSegment]. The
// Records of the result alias data.
func CheckBatch(data []byte) (Batch, error) {
	b, rest, err := nextBatch(data)
	if err != nil {
		return b, err
	}
	if len(rest) != 0 {
		return b, fmt.Errorf("%w: %d bytes after the batch", errCommand, len(rest))
	}
	whole, err := checkRecords(b.Records, b.Count)
	if err == nil && whole && b.Count > 1 {
		err = fmt.Errorf("%w: a record about a whole segment is not alone in its batch", errCommand)
	}
	return b, err
}

func nextBatch(data []byte) (b Batch, rest []byte, err error) {
	d := decoder{data: data}
	b.Origin = string(d.bytes(int(d.byte()), OriginBytesMax))
	b.Epoch = d.uvarint()
	b.Sequence = d.uvarint()
	b.Count = d.length(batchBytesMax)
	b.Records = d.bytes(d.length(batchBytesMax), batchBytesMax)
	if d.err == nil && b.Origin == "" {
		d.err = fmt.Errorf("%w: batch without origin", errCommand)
	}
	return b, d.data, d.err
}

// Tick is the scheduled log entry that drains expired memberships and records a [HistoryPoint]. A tick that is proposed late
// drains no more than one proposed on time.
type Tick struct {
	Now       int64 // the leader's clock, Unix seconds
	Scheduled int64 // the instant of the schedule that the tick stands for, Unix seconds
}

// AppendTick appends the entry of a tick.
func AppendTick(dst []byte, t Tick) []byte {
	dst = append(dst, commandVersion, kindTick)
	dst = binary.AppendUvarint(dst, uint64(max(t.Now, 0)))
	return binary.AppendUvarint(dst, uint64(max(t.Scheduled, 0)))
}

// AppendAck appends the entry which records that PostgreSQL has the outbox up to and including index.
func AppendAck(dst []byte, index uint64) []byte {
	dst = append(dst, commandVersion, kindAck)
	return binary.AppendUvarint(dst, index)
}

// AppendTrim appends the entry that drops from the outbox's window what was applied before an instant, in Unix seconds.
func AppendTrim(dst []byte, before int64) []byte {
	dst = append(dst, commandVersion, kindTrim)
	return binary.AppendUvarint(dst, uint64(max(before, 0)))
}

// Settings are the limits that Apply uses. They are replicated, because a limit
// read from a file could differ between replicas.
type Settings struct {
	Revision       uint64 // a settings entry whose revision is not above the current one changes nothing
	SegmentsMax    uint64 // how many segments may exist in this shard
	OutboxBytesMax uint64 // the backlog at which batches are refused; 0: nothing is copied to PostgreSQL
	HistoryPoints  uint64 // how many ticks keep their counts

	// OutboxWindowBytesMax and OutboxWindowSeconds bound the window: the entries that the outbox keeps although PostgreSQL
	// has them, in case PostgreSQL is set back. The tighter bound applies.
	OutboxWindowBytesMax uint64
	OutboxWindowSeconds  uint64 // 0: no bound on age

	// HoldsErasures turns on the rules of erase.go, which nodes before version 21 do not know. Without it, nothing is Protected.
	HoldsErasures bool
	Protected     record.Titles // the segments that hold opt-outs
}

// protectedBytesMax is far above what a configuration may protect.
const protectedBytesMax = 1 << 20

// AppendSettings appends the entry that changes the settings.
func AppendSettings(dst []byte, s Settings) []byte {
	dst = append(dst, commandVersion, kindSettings)
	return s.append(dst)
}

// AppendBeginCopy is [AppendSettings] for settings that turn the outbox on. If the shard already has memberships, the outbox
// begins as if it had dropped all earlier entries, which no database has.
func AppendBeginCopy(dst []byte, s Settings) []byte {
	return s.append(append(dst, commandVersion, kindCopy))
}

func (s Settings) append(dst []byte) []byte {
	for _, v := range [...]uint64{s.Revision, s.SegmentsMax, s.OutboxBytesMax, s.HistoryPoints} {
		dst = binary.AppendUvarint(dst, v)
	}
	// The remaining settings are optional: older entries end before them.
	if s.OutboxWindowBytesMax > 0 || s.OutboxWindowSeconds > 0 || s.HoldsErasures {
		dst = binary.AppendUvarint(dst, s.OutboxWindowBytesMax)
	}
	if s.OutboxWindowSeconds > 0 || s.HoldsErasures {
		dst = binary.AppendUvarint(dst, s.OutboxWindowSeconds)
	}
	if s.HoldsErasures {
		dst = append(binary.AppendUvarint(dst, uint64(len(s.Protected))), s.Protected...)
	}
	return dst
}

// settings reads the settings, which extend to the end of the data.
func (d *decoder) settings() (s Settings) {
	for _, v := range [...]*uint64{&s.Revision, &s.SegmentsMax, &s.OutboxBytesMax, &s.HistoryPoints} {
		*v = d.uvarint()
	}
	if len(d.data) > 0 {
		s.OutboxWindowBytesMax = d.uvarint()
	}
	if len(d.data) > 0 {
		s.OutboxWindowSeconds = d.uvarint()
	}
	if len(d.data) > 0 {
		s.HoldsErasures = true
		s.Protected = record.Titles(d.bytes(d.length(protectedBytesMax), protectedBytesMax))
	}
	return s
}

// decoder reads fields until the first error, which it keeps.
type decoder struct {
	data []byte
	err  error
}

func (d *decoder) fail(what string) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: %s", errCommand, what)
	}
	d.data = nil
}

func (d *decoder) byte() byte {
	if len(d.data) == 0 {
		d.fail("ends early")
		return 0
	}
	b := d.data[0]
	d.data = d.data[1:]
	return b
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.data)
	if n <= 0 {
		d.fail("number")
		return 0
	}
	d.data = d.data[n:]
	return v
}

// seconds reads an instant or a bucket number that must fit an int64.
func (d *decoder) seconds() int64 {
	v := d.uvarint()
	if v > 1<<62 {
		d.fail("instant out of range")
		return 0
	}
	return int64(v)
}

func (d *decoder) uint64() uint64 {
	b := d.bytes(8, 8)
	if d.err != nil {
		return 0
	}
	return binary.LittleEndian.Uint64(b)
}

func (d *decoder) length(most int) int {
	v := d.uvarint()
	if v > uint64(most) {
		d.fail("length out of range")
		return 0
	}
	return int(v)
}

func (d *decoder) bytes(n, most int) []byte {
	if n > most || n > len(d.data) {
		d.fail("ends early")
		return nil
	}
	b := d.data[:n:n]
	d.data = d.data[n:]
	return b
}

func (d *decoder) end() error {
	if d.err == nil && len(d.data) != 0 {
		d.fail("trailing bytes")
	}
	return d.err
}
