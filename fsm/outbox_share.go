package fsm

// OutboxShare is what splits have left of a shard's users, and in its outbox.
type OutboxShare struct {
	Halvings    int // the splits that its users have gone through
	OwnHalvings int // those of them in which it was the parent

	// The entries from before its own last split, which have its children's users too. A sealed block counts whole.
	HeldBytes int64 // in the window or owed
	OwedBytes int64 // that PostgreSQL does not have
}

// OutboxShare returns the machine's. It reads nothing from disk.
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
