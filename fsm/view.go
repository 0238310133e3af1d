package fsm

import (
	"math"

	"headcount/fsm/internal/table"
)

// view reads a range of keys in one table, as they were at one index. It outlasts a restore and a split.
type view struct {
	*table.View
	table   *table.Table
	machine *Machine
	child   *Machine // to which a split gives the table, or nil. Its lock is needed too, after the machine's
}

// openViews returns views that together have the memberships of a range. Each may hold so many undo records; 0 is no
// bound. The caller holds the lock exclusively.
func (m *Machine) openViews(keys table.Range, recordsMax int) (views []view) {
	open := func(t *table.Table, child *Machine, first, last uint64) {
		if part := (table.Range{First: max(keys.First, first), Last: min(keys.Last, last)}); part.First <= part.Last {
			views = append(views, view{t.Open(part, recordsMax), t, m, child})
		}
	}
	st := m.mu.state
	d := st.division
	if d == nil || !d.isBegun() {
		open(st.table, nil, 0, math.MaxUint64)
		return views
	}
	if !d.done {
		open(st.table, nil, d.next, math.MaxUint64)
	}
	open(d.halves[stays].table, nil, 0, d.next-1)
	d.child.mu.Lock()
	defer d.child.mu.Unlock()
	open(d.halves[goes].table, d.child, 0, d.next-1)
	return views
}

// lock takes the locks that reading needs.
func (v view) lock() {
	v.machine.mu.RLock()
	if v.child != nil {
		v.child.mu.RLock()
	}
}

func (v view) unlock() {
	if v.child != nil {
		v.child.mu.RUnlock()
	}
	v.machine.mu.RUnlock()
}

func (v view) close() {
	v.machine.mu.Lock()
	defer v.machine.mu.Unlock()
	if v.child != nil {
		v.child.mu.Lock()
		defer v.child.mu.Unlock()
	}
	v.Close()
}

// ViewBytes returns the memory, in bytes, that snapshots, backups and scans keep from being freed. [Machine.UsedBytes]
// leaves it out.
func (m *Machine) ViewBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	st := m.mu.state
	bytes := st.table.UndoBytes() + st.order.ViewBytes()
	if st.division != nil {
		bytes += st.division.copied
	}
	return bytes
}
