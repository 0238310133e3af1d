package fsm

// originsMax bounds how many origins a machine remembers. An origin is one of a node's few
// senders, so no cluster has that many. The one that was silent for longest is forgotten first.
const originsMax = 1024

// origin is the last batch that one sender of a node had applied here.
//
// (epoch, sequence) only grows. Remembering one batch is enough because an origin
// sends the next only after the last is settled or given up.
type origin struct {
	epoch    uint64
	sequence uint64
	index    uint64 // the entry in which it was applied
	statuses []Status
	ended    []Ended // not replicated; never written again
}

// Verdict is the outcome of one [Batch] as a whole.
type Verdict uint8

// The verdicts.
const (
	Applied  Verdict = iota + 1 // this entry applied the batch
	Repeated                    // the batch was applied earlier, and is still the last of its origin
	Stale                       // the batch is older than the last of its origin: nothing was applied
	Refused                     // the outbox is full: nothing was applied
)

// seen decides whether the batch is new: to be applied.
func (st *state) seen(b Batch) Verdict {
	o := st.origins[b.Origin]
	switch {
	case o == nil, b.Epoch > o.epoch, b.Epoch == o.epoch && b.Sequence > o.sequence:
		return Applied
	case b.Epoch == o.epoch && b.Sequence == o.sequence:
		return Repeated
	default:
		return Stale
	}
}

// AppendStatuses appends the status of each record of an applied batch to the slice to. The machine keeps the statuses only
// for the last batch of each origin. For any other batch, ok is false and nothing is appended.
func (m *Machine) AppendStatuses(to []Status, b Batch) (statuses []Status, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if st := m.mu.state; st.seen(b) == Repeated {
		return append(to, st.origins[b.Origin].statuses...), true
	}
	return to, false
}

// remember records the batch and its statuses as the last of its origin. It returns the statuses of the previous batch, whose
// memory the caller may reuse.
func (st *state) remember(b Batch, index uint64, statuses []Status) (unused []Status) {
	o := st.origins[b.Origin]
	if o == nil {
		if len(st.origins) == originsMax {
			st.forgetOldestOrigin()
		}
		o = &origin{}
		st.origins[b.Origin] = o
	} else {
		st.originSum -= o.digest(b.Origin)
	}
	o.epoch, o.sequence, o.index = b.Epoch, b.Sequence, index
	unused, o.statuses = o.statuses, statuses
	o.ended, st.ended = st.ended, nil
	st.originSum += o.digest(b.Origin)
	return unused
}

func (st *state) forgetOldestOrigin() {
	oldest := ""
	for name, o := range st.origins {
		if oldest == "" {
			oldest = name
			continue
		}
		if p := st.origins[oldest]; o.index < p.index || o.index == p.index && name < oldest {
			oldest = name
		}
	}
	st.originSum -= st.origins[oldest].digest(oldest)
	delete(st.origins, oldest)
}
