package fsm

// trim drops the entries that PostgreSQL has, and that were applied before an instant. Unlike [outbox.narrow] it cuts
// into a block, because a quiet shard may take for ever to fill one.
func (o *outbox) trim(before int64) {
	o.dropBlocks(func(b *outboxBlock) bool { return b.till < before })
	first := o.first()
	if first.bytes == 0 || first.first > o.acked || first.from >= before {
		return
	}
	var rest outboxBlock // in memory of its own: readers may have the old one
	for e := range entriesOf(first.read()) {
		if e.index <= o.acked && e.time < before {
			o.dropped = e.index
		} else {
			rest.append(e)
		}
	}
	if first == &o.open {
		o.reopen(rest)
		return
	}
	part := &o.owed
	if o.window > 0 {
		part = &o.kept
	}
	o.release(first, part, o.spooled > 0)
	// A snapshot shows that a short block is sealed only by the block that follows it.
	if len(o.sealed) == 1 && o.open.bytes == 0 && rest.bytes < int64(o.blockBytes) {
		o.sealed, o.window, o.spooled = nil, 0, 0
		o.reopen(rest)
		return
	}
	*first = rest
	part.add(first)
	o.sum += first.digest()
	if o.spooled == 0 { // otherwise it goes on counting as spooled
		o.memory += first.bytes
	}
}

// first returns the oldest block.
func (o *outbox) first() *outboxBlock {
	if len(o.sealed) > 0 {
		return &o.sealed[0]
	}
	return &o.open
}

// reopen puts a block in the place of the open one.
func (o *outbox) reopen(b outboxBlock) {
	o.endBlock(&o.open)
	b.buffer = new(outboxBuffer)
	o.open = b
	o.countOpen()
}

// Horizon says how old the user IDs in a machine's outbox can be, and therefore the IDs in a snapshot of the machine.
type Horizon struct {
	Index   uint64 // the index of the last entry applied
	Dropped uint64 // see [Machine.OutboxDropped]
	Time    int64  // the machine's time, Unix seconds
	Window  int64  // when the oldest outbox entry that PostgreSQL has was applied; 0: the outbox has no such entry
}

// Since returns Window, or Time if Window is 0. Every user ID that the machine holds, now or later, comes from a write that
// PostgreSQL did not have before that instant.
func (h Horizon) Since() int64 {
	if h.Window > 0 {
		return h.Window
	}
	return h.Time
}

// Horizon returns the machine's current [Horizon].
func (m *Machine) Horizon() Horizon {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	h := Horizon{Index: st.index, Dropped: st.outbox.dropped, Time: st.time}
	if first := st.outbox.first(); first.bytes > 0 && first.first <= st.outbox.acked {
		h.Window = first.from
	}
	return h
}
