package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"headcount/fsm/internal/order"
)

// Restore replaces the machine's state with a snapshot, and closes r. It implements [raft.FSM]. It builds the new state
// beside the old one, and switches only if every frame, every count and the digest are right. Otherwise it returns an error
// that wraps [ErrSnapshot], and the machine is unchanged.
func (m *Machine) Restore(r io.ReadCloser) error { return m.restore(r, 0, func() {}) }

// ErrTooLarge means that a snapshot needs more memory than [Machine.RestoreWithin] was allowed to use.
var ErrTooLarge = errors.New("the snapshot needs more memory than is allowed")

// RestoreWithin is like [Machine.Restore], but fails with [ErrTooLarge] as soon as the new state's [Machine.UsedBytes]
// exceeds bytesMax. A bytesMax of 0 means no limit.
func (m *Machine) RestoreWithin(r io.ReadCloser, bytesMax int64) error {
	return m.restore(r, bytesMax, func() {})
}

// restore calls accepted after the first header.
func (m *Machine) restore(r io.ReadCloser, bytesMax int64, accepted func()) error {
	defer r.Close() // every byte was checked: its error would say nothing
	st, err := readSnapshot(r, m.config, m.spool, bytesMax, sync.OnceFunc(accepted))
	if err != nil {
		return fmt.Errorf("restoring shard %d: %w", m.config.Shard, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if before := m.mu.state.readWatermark; st.readWatermark < before {
		st.moveReadWatermark(before) // a restore does not take readers back in time
	}
	m.mu.state = st
	m.publish()
	return nil
}

// restoredSegment is a segment and how many members the snapshot says it has.
type restoredSegment struct {
	*segment
	members int64
	named   bool // the segment's frame has been read, and not only its members
}

// restorer reads the frames of one snapshot into a state.
type restorer struct {
	config   Config
	state    *state
	byNumber map[uint64]*restoredSegment
	extended bool   // the state has the format of version 6 or later
	first    byte   // the version of the first header, if there are two
	opened   uint32 // and its watermark
	older    olderReader
	stored   []byte    // the histogram of the next segment
	counted  bool      // the snapshot has histograms
	weight   uint64    // Σ of the weights of what they count
	seen     [5]uint64 // segments, members, origins, outbox blocks, history points
	begun    bool
	ended    bool
}

func readSnapshot(r io.Reader, c Config, s Spool, bytesMax int64, accepted func()) (*state, error) {
	frames := newFrameReader(r)
	x := restorer{config: c, state: newState(c, s), byNumber: make(map[uint64]*restoredSegment)}
	for !x.ended {
		kind, payload, err := frames.frame()
		if err != nil {
			return nil, err
		}
		if err := x.frame(kind, payload); err != nil {
			return nil, fmt.Errorf("%w: frame %q: %w", ErrSnapshot, kind, err)
		}
		if bytesMax > 0 && x.state.usedBytes() > bytesMax {
			return nil, ErrTooLarge
		}
		accepted()
	}
	x.state.fitIndexes()
	return x.state, frames.end()
}

func (x *restorer) frame(kind byte, payload []byte) (err error) {
	if !x.expects(kind) {
		return errors.New("out of place")
	}
	d := decoder{data: payload}
	switch kind {
	case frameHeader:
		return x.header(&d)
	case frameHistogram:
		x.stored, x.counted = append(x.stored, payload...), true
		return nil
	case frameSegment:
		return x.addSegment(&d)
	case frameLeaves:
		return x.state.table.Load(payload, x.opened)
	case frameChanges:
		return x.addChanges(&d)
	case frameMembers:
		return x.addMembers(&d)
	case frameChangedMembers:
		return x.changeMembers(&d)
	case frameEmptied:
		return x.addEmptied(&d)
	case frameOrder:
		x.state.order, err = order.Load(x.state.order, payload)
		return err
	case frameUpload:
		return x.addUpload(&d)
	case frameOrigin:
		return x.addOrigin(&d)
	case frameOutbox:
		return x.addOutboxBlock(&d)
	case frameHistory:
		return x.addHistoryPoint(&d)
	case frameEnd:
		return x.end(&d)
	default:
		return errors.New("unknown kind")
	}
}

// expects reports whether a kind of frame may come next. A child's first snapshot has its members between two headers.
func (x *restorer) expects(kind byte) bool {
	switch kind {
	case frameHeader:
		return !x.begun
	case frameLeaves:
		return x.first == snapshotLeaves
	case frameHistogram:
		return x.first == snapshotLeaves && x.begun
	case frameChanges:
		return x.first == snapshotLeaves && !x.begun
	case frameMembers:
		return x.begun && x.first == 0 || !x.begun && x.first == snapshotPrepared
	case frameChangedMembers:
		return !x.begun && x.first == snapshotPrepared
	default:
		return x.begun
	}
}

func (x *restorer) header(d *decoder) error {
	v := d.byte()
	if v < snapshotVersion || v > snapshotNewest {
		return fmt.Errorf("version %d: this program reads versions %d to %d", v, snapshotVersion, snapshotNewest)
	}
	if x.first == snapshotPrepared && v != snapshotSplit || x.first == snapshotLeaves && v > snapshotSplit {
		return errors.New("out of place")
	}
	want := x.config.append(nil)
	if got := d.bytes(len(want), len(want)); !bytes.Equal(got, want) {
		return errors.New("the snapshot is of another cluster or shard")
	}
	if v >= snapshotPrepared {
		x.first = min(v, snapshotLeaves) // the frames of later versions are in the same order
		return x.beginMembers(d)
	}
	st := x.state
	st.index = d.uvarint()
	st.setTime(d.seconds())
	watermark := d.uvarint()
	st.lastTick = d.seconds()
	st.outbox.acked, st.outbox.dropped = d.uvarint(), d.uvarint()
	st.outbox.copying, st.outbox.reach = d.uvarint(), d.uvarint()
	if x.extended = v >= snapshotExtended; x.extended {
		st.extended, st.replaced = true, d.uvarint()
	}
	if v == snapshotSplit {
		st.lineage = d.lineage(x.config.Shard)
	}
	st.settings = d.settings()
	if st.outbox.dropped > st.outbox.acked {
		return errors.New("the outbox has dropped what was not acknowledged")
	}
	if st.outbox.acked > st.outbox.reach || st.outbox.reach > st.index {
		return errors.New("PostgreSQL is ahead of the log")
	}
	if watermark > uint64(st.current) || watermark < uint64(x.opened) {
		return errors.New("watermark ahead of time, or behind the first")
	}
	st.setWatermark(uint32(watermark))
	st.readWatermark = st.watermark
	x.begun = true
	return d.end()
}

func (x *restorer) addSegment(d *decoder) error {
	number, members := d.uvarint(), d.seconds()
	if d.err != nil {
		return d.err
	}
	if x.seen[0]++; x.first == snapshotLeaves { // the leaves have the numbers, so none may be left out
		if number != uint64(len(x.state.numbered)) {
			return errors.New("segment out of order")
		}
		if members == 0 {
			x.segment(number) // it gets no name
			return nil
		}
	}
	seed := uint64(0)
	if x.extended {
		seed = d.uint64()
	}
	title := string(d.data)
	if !x.extended {
		seed = titleDigest(title)
	}
	seg := x.segment(number)
	switch st := x.state; {
	case len(title) > NameBytesMax, title == "" && (!x.extended || seed != titleDigest("")):
		return errors.New("title out of bounds")
	case seg.named, st.segments[title] != nil, st.tombstones[tombstones(title)] != nil, title == "" && st.suppressed != nil:
		return errors.New("segment twice")
	}
	seg.seed, seg.members, seg.named = seed, members, true
	seg.index.expect(x.state.hints, members)
	x.state.name(seg.segment, title)
	return x.loadHistogram(seg.segment)
}

// segment returns the segment that has a number in the snapshot, and makes it if need be.
func (x *restorer) segment(number uint64) *restoredSegment {
	seg := x.byNumber[number]
	if seg == nil {
		seg = &restoredSegment{segment: x.state.newSegment(0)}
		x.byNumber[number] = seg
	}
	return seg
}

func (x *restorer) addEmptied(d *decoder) error {
	st := x.state
	for len(d.data) > 0 {
		entry := d.bytes(emptiedBytes, emptiedBytes)
		if d.err != nil {
			return d.err
		}
		bucket, sum := binary.LittleEndian.Uint32(entry), binary.LittleEndian.Uint64(entry[4:])
		if !x.extended || !st.mayHold(bucket) {
			return errors.New("bucket out of bounds or drained")
		}
		st.sums.add(bucket, sum)
		st.emptied.add(bucket, sum)
		st.memberSum += sum
	}
	return nil
}

func (x *restorer) addOrigin(d *decoder) error {
	name := string(d.bytes(int(d.byte()), OriginBytesMax))
	o := &origin{epoch: d.uvarint(), sequence: d.uvarint(), index: d.uvarint()}
	for _, s := range d.bytes(d.length(batchBytesMax), batchBytesMax) {
		o.statuses = append(o.statuses, Status(s))
	}
	if err := d.end(); err != nil {
		return err
	}
	if name == "" || x.state.origins[name] != nil || len(x.state.origins) == originsMax {
		return errors.New("origin without name, twice, or one too many")
	}
	x.state.origins[name] = o
	x.state.originSum += o.digest(name)
	x.seen[2]++
	return nil
}

func (x *restorer) addOutboxBlock(d *decoder) error {
	o := x.state.outbox
	if x.seen[3]++; o.open.bytes > 0 {
		if len(o.sealed) > 0 || o.dropped == 0 {
			return errors.New("outbox block after the open one")
		}
		o.seal() // the first block was trimmed
	}
	last := o.last()
	for len(d.data) > 0 {
		e := d.outboxEntry()
		if d.err != nil {
			return d.err
		}
		if _, err := checkRecords(e.records, e.rows); err != nil {
			return err
		}
		if e.index <= last {
			return errors.New("outbox out of order")
		}
		last = e.index
		sealed := len(o.sealed)
		if o.append(e); len(o.sealed) > sealed && len(d.data) > 0 {
			return errors.New("outbox block too long")
		}
	}
	for o.crowded() {
		// A disk without room is no reason to refuse a good snapshot, in whose place Raft
		// would take an older one: memory keeps it, and SpoolOutbox tries again.
		if err := o.spoolFirst(); err != nil {
			break
		}
	}
	return nil
}

func (x *restorer) addHistoryPoint(d *decoder) error {
	p := HistoryPoint{At: d.seconds()}
	for range d.length(1 << 24) {
		p.Titles = append(p.Titles, string(d.bytes(int(d.byte()), NameBytesMax)))
		p.Counts = append(p.Counts, d.seconds())
		if d.err != nil {
			return d.err
		}
	}
	p.Note = d.note()
	x.state.addHistory(p)
	x.seen[4]++
	return d.end()
}

func (x *restorer) end(d *decoder) error {
	if err := x.countMembers(); err != nil {
		return err
	}
	for i, what := range [...]string{"segments", "members", "origins", "outbox blocks", "history points"} {
		if n := d.uvarint(); n != x.seen[i] {
			return fmt.Errorf("%d %s, not %d", x.seen[i], what, n)
		}
	}
	for _, seg := range x.byNumber {
		if seg.named && (seg.stored != seg.members || seg.stored == 0) {
			return fmt.Errorf("segment %q has %d members, not %d", seg.title, seg.stored, seg.members)
		}
	}
	x.state.outbox.countOpen()
	digest := d.uint64()
	if got := x.state.digest(); d.err == nil && got != digest {
		return fmt.Errorf("digest %016x, not %016x", got, digest)
	}
	x.ended = true
	return d.end()
}
