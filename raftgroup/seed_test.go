package raftgroup

import (
	"io"
	"testing"
)

// draftOf begins a group with the snapshot of a machine.
func draftOf(t *testing.T, o Options, m *testMachine) *Draft {
	t.Helper()
	d, err := NewDraft(o, o.Node)
	must(t, err)
	state, err := m.Snapshot()
	must(t, err)
	must(t, state.Persist(openSink{d}))
	return d
}

// openSink leaves what it writes to open.
type openSink struct{ io.Writer }

func (openSink) ID() string    { return "" }
func (openSink) Close() error  { return nil }
func (openSink) Cancel() error { return nil }

func TestADraftGetsItsIndexAtTheEnd(t *testing.T) {
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	o := g.hosted("n1")
	d := draftOf(t, o, &testMachine{index: 41, data: []byte("drafted")})
	if Exists(o.Dir, o.Name) {
		t.Fatal("the group exists before the draft is committed")
	}
	must(t, d.Commit(41))
	machine := new(testMachine)
	o.Machine = machine // it is not Seeded, so the snapshot is verified and restored
	g.all = []*replica{g.run(o)}
	index := g.awaitLeader().mustApply(t, "!")
	g.all[0].close(t)
	if g.all = nil; index <= 41 || string(machine.data) != "drafted!" {
		t.Errorf("the machine has %q at index %d", machine.data, index)
	}
}

func TestAnUnfinishedDraftLeavesNothing(t *testing.T) {
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	o := g.hosted("n1")
	must(t, draftOf(t, o, new(testMachine)).Discard())
	if Exists(o.Dir, o.Name) || Exists(o.Dir, partial+o.Name) {
		t.Fatal("a discarded draft has left files")
	}
	d := draftOf(t, o, new(testMachine)) // as a crash leaves it
	defer func() { must(t, d.Discard()) }()
	g.all = []*replica{g.run(o)}
	if !g.all[0].WasEmpty() || Exists(o.Dir, partial+o.Name) {
		t.Error("the draft has outlived the opening of its group")
	}
}
