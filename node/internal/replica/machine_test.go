package replica

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/fsm"
)

// listener is an owner that counts how its readers are woken.
type listener struct {
	Owner
	advanced, changed int
}

func (l *listener) Advanced() { l.advanced++ }
func (l *listener) Changed()  { l.changed++ }

func newTestMachine(owner Owner) replicaMachine {
	return replicaMachine{&Replica{Env: new(Env), owner: owner, Machine: fsm.New(fsm.Config{BucketSeconds: 60, BlockBytes: 1 << 10})}}
}

// Every entry wakes those who wait for an index. All other readers are woken only by one that may let them go on.
func TestEntriesWakeTheReadersThatTheyConcern(t *testing.T) {
	var owner listener
	m := newTestMachine(&owner)
	apply := func(what string, entry []byte, wantChanged bool) {
		t.Helper()
		owner = listener{}
		if m.Apply(&raft.Log{Index: m.Machine.Index() + 1, Data: entry}); owner.advanced+owner.changed != 1 || owner.changed == 1 != wantChanged {
			t.Errorf("%s: %+v", what, owner)
		}
	}
	m.progress.expect(mark{time.Now().Add(time.Hour), 2}) // fresh, however slow this test is
	apply("catching up", fsm.AppendAck(nil, 0), false)
	apply("having caught up", fsm.AppendAck(nil, 0), true)
	m.answers.Store(true)
	apply("serving", fsm.AppendAck(nil, 0), false)
	apply("a split", fsm.AppendSplit(nil, 1), true)
	apply("after the split", fsm.AppendAck(nil, 0), false)
}
