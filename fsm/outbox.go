package fsm

import (
	"math"
	"slices"
	"sort"
)

// outbox holds what PostgreSQL does not have yet, in log order, and before it the window: what
// PostgreSQL had last, in case it is set back.
//
// It is a list of blocks of whole entries. The last block is open: it takes entries until it has
// blockBytes, and then it is sealed. A sealed block is owed, kept and dropped as a whole. So the log
// alone determines where blocks end, and replicas agree on the size of the outbox and on what it
// holds. Only [outbox.trim] cuts a block, so the first may be short. Blocks that memory has no room for are
// spooled, the oldest first, by each replica for itself.
type outbox struct {
	blockBytes int
	sealed     []outboxBlock
	open       outboxBlock

	acked   uint64 // PostgreSQL has everything up to this index
	dropped uint64 // entries up to this index have left, all later ones are here

	// A leader acknowledges something before it copies in its term, and copies no entry above
	// reach. So the log says how far PostgreSQL may be: if PostgreSQL is further, it has its
	// entries from another log.
	copying uint64 // the term of the last acknowledgement
	reach   uint64 // index of the last entry of a term that copied

	// PostgreSQL has the first so many sealed blocks, and, if that is all of them, the entries
	// of the open block that openAcked counts. A sealed block that it has in part is owed whole.
	window    int
	openAcked outboxPart
	openTill  int64      // when the last of these was applied
	kept      outboxPart // in the window, without the open block
	owed      outboxPart // in the other sealed blocks
	sum       uint64     // Σ of the sealed blocks' digests

	// Not replicated.
	written int64 // rows that were appended to this outbox, in this process

	smallRenewals int64 // among the written rows: see [SmallRenewalSeconds]

	spool   spool
	spooled int             // so many of the sealed blocks, from the first, are on disk
	memory  int64           // bytes of the sealed blocks that are not
	spares  []*outboxBuffer // not in use, at most sparesMax
}

// outboxPart is the size of a part of an outbox.
type outboxPart struct{ rows, bytes int64 }

func (p *outboxPart) add(b *outboxBlock)  { p.rows, p.bytes = p.rows+b.rows, p.bytes+b.bytes }
func (p *outboxPart) take(b *outboxBlock) { p.rows, p.bytes = p.rows-b.rows, p.bytes-b.bytes }

func (o *outbox) append(e outboxEntry) {
	if o.open.buffer == nil {
		o.beginBlock(0)
	}
	o.open.append(e)
	o.written += int64(e.rows)
	if len(o.open.data) >= o.blockBytes {
		o.seal()
	}
}

// seal closes the open block and opens the next.
func (o *outbox) seal() {
	b := o.open
	if cap(b.data)-len(b.data) > len(b.data)/4 {
		b.data = slices.Clone(b.data) // it may wait for long, so it keeps little unused room
	}
	o.beginBlock(len(b.data)) // the next one will have about the same size
	o.sum += b.digest()
	o.memory += b.bytes
	if o.window == len(o.sealed) && b.last <= o.acked { // it is restored
		o.window++
		o.kept.add(&b)
	} else {
		o.owed.add(&b)
	}
	o.sealed = append(o.sealed, b)
}

// applied notes that an entry of any kind was applied.
func (o *outbox) applied(index, term uint64) {
	if term == o.copying {
		o.reach = index
	}
}

// acknowledge says that the entries up to index are in PostgreSQL.
func (o *outbox) acknowledge(index uint64) {
	if index <= o.acked {
		return
	}
	o.acked = index
	for ; o.window < len(o.sealed) && o.sealed[o.window].last <= index; o.window++ {
		o.owed.take(&o.sealed[o.window])
		o.kept.add(&o.sealed[o.window])
	}
	o.countOpen()
}

// countOpen counts what PostgreSQL has of the open block.
func (o *outbox) countOpen() {
	o.openAcked, o.openTill = outboxPart{}, 0
	if o.window < len(o.sealed) {
		return
	}
	data := o.open.data
	for len(data) > 0 {
		e, rest := nextOutboxEntry(data)
		if e.index > o.acked {
			break
		}
		o.openAcked.rows += int64(e.rows)
		o.openTill = e.time
		data = rest
	}
	o.openAcked.bytes = int64(len(o.open.data) - len(data))
}

// narrow drops the oldest blocks of the window until it has at most bytesMax, and nothing that was
// applied more than secondsMax before its newest entry; 0: any age. Age is not measured by the
// clock, because the window must outlast an outage of PostgreSQL.
func (o *outbox) narrow(bytesMax, secondsMax uint64) {
	since := int64(math.MinInt64)
	if secondsMax > 0 {
		since = o.windowTill() - int64(min(secondsMax, math.MaxInt64))
	}
	o.dropBlocks(func(b *outboxBlock) bool { return uint64(o.windowBytes()) > bytesMax || b.till < since })
}

// dropBlocks drops the oldest blocks of the window for as long as they are in excess.
func (o *outbox) dropBlocks(excess func(*outboxBlock) bool) {
	n := 0
	for ; n < o.window && excess(&o.sealed[n]); n++ {
		o.dropped = o.sealed[n].last
		o.release(&o.sealed[n], &o.kept, n < o.spooled)
	}
	o.window -= n
	o.spooled = max(o.spooled-n, 0)
	if o.sealed = o.sealed[n:]; len(o.sealed) == 0 {
		o.sealed = nil
		if o.open.bytes > 0 && o.openAcked == o.open.outboxPart && excess(&o.open) {
			o.dropped = o.open.last
			o.endBlock(&o.open)
			o.openAcked, o.openTill = outboxPart{}, 0
		}
	}
}

// release takes a sealed block out of the sums, and out of the part that it belongs to.
func (o *outbox) release(b *outboxBlock, part *outboxPart, spooled bool) {
	part.take(b)
	o.sum -= b.digest()
	if !spooled {
		o.memory -= b.bytes
	}
	o.endBlock(b)
}

// last returns the index of the last entry that had rows, 0 if none had.
func (o *outbox) last() uint64 {
	if n := len(o.sealed); n > 0 {
		return max(o.open.last, o.sealed[n-1].last)
	}
	return max(o.open.last, o.dropped)
}

// rows counts what PostgreSQL does not have.
func (o *outbox) rows() int64 { return o.owed.rows + o.open.rows - o.openAcked.rows }

// bytes returns the size of the entries that PostgreSQL does not have.
func (o *outbox) bytes() int64 { return o.owed.bytes + o.open.bytes - o.openAcked.bytes }

// windowBytes is the size of what PostgreSQL has.
func (o *outbox) windowBytes() int64 { return o.kept.bytes + o.openAcked.bytes }

// windowTill returns when the newest entry of the window was applied, 0 if it is empty.
func (o *outbox) windowTill() int64 {
	if o.openAcked.bytes == 0 && o.window > 0 {
		return o.sealed[o.window-1].till
	}
	return o.openTill
}

// oldest returns when the oldest entry that PostgreSQL does not have was applied, 0 if
// there is none. Of a sealed block it takes the first.
func (o *outbox) oldest() int64 {
	switch {
	case o.window < len(o.sealed):
		return o.sealed[o.window].from
	case o.openAcked.bytes < o.open.bytes:
		e, _ := nextOutboxEntry(o.open.data[o.openAcked.bytes:])
		return e.time
	}
	return 0
}

// blocks returns all blocks that have entries. The caller may keep them.
func (o *outbox) blocks() []outboxBlock {
	all := make([]outboxBlock, 0, len(o.sealed)+1)
	for i := range o.sealed {
		all = append(all, o.sealed[i].lend())
	}
	if o.open.bytes > 0 {
		all = append(all, o.open.lend())
	}
	return all
}

// after returns the blocks that have the entries above index: enough for rowsMax rows. The
// caller may keep them.
func (o *outbox) after(index uint64, rowsMax int) (blocks []outboxBlock) {
	first := sort.Search(len(o.sealed), func(i int) bool { return o.sealed[i].last > index })
	rows := int64(0) // surely above index
	for i := first; i < len(o.sealed); i++ {
		if rows >= int64(rowsMax) {
			return blocks
		}
		if len(blocks) > 0 {
			rows += o.sealed[i].rows
		}
		blocks = append(blocks, o.sealed[i].lend())
	}
	if o.open.last > index {
		blocks = append(blocks, o.open.lend())
	}
	return blocks
}

// OutboxBatch is a run of whole outbox entries.
type OutboxBatch struct {
	Index   uint64   // the log index of the last entry
	Rows    int      // the number of records in all entries
	Records [][]byte // the encoded records of each entry, to be read with [NextRecord]; do not modify them
	Indexes []uint64 // the log index of each entry, parallel to Records
	Times   []int64  // when each entry was applied, in Unix seconds
}

// OutboxNext returns the next whole outbox entries above index, with at most rowsMax rows unless the first entry alone has
// more. It returns no entry beyond [Machine.OutboxReach], and does not report entries that were dropped: see
// [Machine.OutboxDropped]. ok is false if there is no entry to return. OutboxNext may read from disk.
func (m *Machine) OutboxNext(index uint64, rowsMax int) (b OutboxBatch, ok bool) {
	m.mu.RLock()
	blocks, reach := m.mu.state.outbox.after(index, rowsMax), m.mu.state.outbox.reach
	m.mu.RUnlock()
	for i := range blocks {
		for e := range entriesOf(blocks[i].read()) {
			if e.index <= index {
				continue
			}
			if e.index > reach || b.Rows > 0 && b.Rows+e.rows > rowsMax {
				return b, b.Rows > 0
			}
			b.Index = e.index
			b.Rows += e.rows
			b.Records, b.Indexes, b.Times = append(b.Records, e.records), append(b.Indexes, e.index), append(b.Times, e.time)
		}
	}
	return b, b.Rows > 0
}

// OutboxAcked returns the index up to which PostgreSQL is known to have everything.
func (m *Machine) OutboxAcked() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.outbox.acked
}

// OutboxProgress is how far an outbox has been written and copied.
type OutboxProgress struct {
	Last, Acked uint64 // see [Machine.OutboxLast] and [Machine.OutboxAcked]

	// Written and Copied count rows. They begin at an arbitrary value, and begin again when a snapshot is restored. Their
	// difference is the number of rows that PostgreSQL does not have.
	Written, Copied int64

	SmallRenewals int64 // how many written rows are small renewals: see [SmallRenewalSeconds]
}

// OutboxProgress returns how far the machine's outbox has been written and copied. The result moves with each entry that is
// copied, so a slow copy shows progress too. It may read from disk.
func (m *Machine) OutboxProgress() OutboxProgress {
	m.mu.RLock()
	o := m.mu.state.outbox
	p := OutboxProgress{Last: o.last(), Acked: o.acked, Written: o.written, Copied: o.written - o.rows(), SmallRenewals: o.smallRenewals}
	var begun outboxBlock // it is owed whole, but PostgreSQL may have a part
	if o.window < len(o.sealed) {
		begun = o.sealed[o.window].lend()
	}
	m.mu.RUnlock()
	for e := range entriesOf(begun.read()) {
		if e.index <= p.Acked {
			p.Copied += int64(e.rows)
		}
	}
	return p
}

// OutboxDropped returns the index up to which entries have left the outbox. The outbox holds all later entries, including
// those that PostgreSQL has.
func (m *Machine) OutboxDropped() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.outbox.dropped
}

// OutboxReach returns the highest index that PostgreSQL can have received from this log: the index of the last entry of the
// latest term that had an acknowledgement. A database that is further has its entries from another log.
func (m *Machine) OutboxReach() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.outbox.reach
}

// OutboxIsFull reports whether Apply would refuse a batch now, or spooling has fallen so far behind that memory holds more
// than [Spool.FloodBytes]. A leader asks before it proposes a batch, so that a full outbox does not fill the log as well.
func (m *Machine) OutboxIsFull() bool {
	b := m.lockBoard()
	wasFull := b.full
	if b.RUnlock(); !wasFull {
		return false // so an entry is proposed, and replicated, while the one before it is applied
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.outboxIsFull() || m.mu.state.outbox.floods()
}

func (st *state) outboxIsFull() bool {
	limit := st.settings.OutboxBytesMax
	return limit > 0 && uint64(st.outbox.bytes()) >= limit
}
