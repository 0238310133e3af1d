package fsm

import (
	"io"
	"runtime"
	"time"
	"weak"

	"headcount/fsm/internal/hints"
	"headcount/fsm/internal/table"
)

// oldReadersWait is for how long [Machine.Install] waits for scans and backups to let go of the old table.
const oldReadersWait = 5 * time.Second

// Install is like [Machine.Restore], but does not keep the old and the new state in memory together. Once it has accepted the
// snapshot's header, it calls vacating and frees the old memberships.
//
// From then until a snapshot is restored, also after an error, the machine is vacant. Its counts, history and [Stats] still
// belong to its old index, but it finds no users, and must neither apply an entry nor take a snapshot.
func (m *Machine) Install(r io.ReadCloser, vacating func()) error {
	return m.restore(r, 0, func() {
		vacating()
		old, until := m.vacate(), time.Now().Add(oldReadersWait)
		// The garbage collector does not know the size of a table.
		for runtime.GC(); old.Value() != nil && time.Now().Before(until); runtime.GC() {
			time.Sleep(oldReadersWait / 50)
		}
	})
}

func (m *Machine) vacate() weak.Pointer[table.Table] {
	m.mu.Lock()
	defer m.mu.Unlock()
	vacant := *m.mu.state // a preparation ends when it finds another state
	old := weak.Make(vacant.table)
	vacant.table, vacant.hints, vacant.division, vacant.sweep, vacant.held = table.New(), hints.NewMemory(hintsMin), nil, sweep{}, nil
	for _, s := range vacant.numbered {
		if s != nil {
			s.index = segmentIndex{missing: true}
		}
	}
	if vacant.order != nil {
		vacant.order = vacant.order.Vacant()
	}
	m.mu.state = &vacant
	return old
}
