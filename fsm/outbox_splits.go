package fsm

// OutboxShare says how often splits have halved a shard's users, and how much of its outbox predates its last split.
type OutboxShare struct {
	Halvings    int // how many splits the shard's users have gone through
	OwnHalvings int // in how many of these splits the shard was the parent

	// HeldBytes and OwedBytes measure the entries from before the shard's own last split, which also have the users of its
	// children. A sealed block counts in full.
	HeldBytes int64 // all such entries that the outbox holds
	OwedBytes int64 // the entries among them that PostgreSQL does not have
}

// OutboxShare returns the shard's current [OutboxShare]. It reads nothing from disk.
func (m *Machine) OutboxShare() OutboxShare {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l, o := &m.mu.state.lineage, m.mu.state.outbox
	s := OutboxShare{Halvings: len(l.cuts), OwnHalvings: len(l.cuts) - l.inherited}
	if s.OwnHalvings > 0 {
		last := l.cuts[len(l.cuts)-1].owed
		s.HeldBytes, s.OwedBytes = o.bytesBetween(o.dropped, last), o.bytesBetween(o.acked, last)
	}
	return s
}

// bytesBetween returns the size of the entries in (after, last]. A sealed block counts whole.
func (o *outbox) bytesBetween(after, last uint64) (bytes int64) {
	if after >= last {
		return 0
	}
	for i := range o.sealed {
		b := &o.sealed[i]
		if b.last > after {
			bytes += b.bytes
		}
		if b.last >= last {
			return bytes
		}
	}
	for data := o.open.data; len(data) > 0; {
		e, rest := nextOutboxEntry(data)
		if after < e.index && e.index <= last {
			bytes += int64(len(data) - len(rest))
		}
		data = rest
	}
	return bytes
}
