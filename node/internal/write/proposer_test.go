package write

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/fsm"
)

func newMachine() *fsm.Machine {
	machine := fsm.New(fsm.Config{BucketSeconds: 60, BlockBytes: 1 << 10})
	machine.Apply(&raft.Log{Index: 1, Data: fsm.AppendSettings(nil, fsm.Settings{Revision: 1, SegmentsMax: 1})})
	return machine
}

// soleVoter is a log that commits at once.
type soleVoter struct{ *fsm.Machine }

func (m soleVoter) Apply(_ context.Context, entry []byte) (any, error) {
	return m.Machine.Apply(&raft.Log{Index: m.Index() + 1, Data: entry}), nil
}

// The leader before may have ended between applying a batch and its answer. The next one answers
// the repeat, although the outbox has no room for anything new by then.
func TestRepeatIsAnsweredThoughTheOutboxIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := newMachine()
		var refusal error
		p := NewProposer(ProposerOptions{
			Log: soleVoter{machine}, Machine: machine, Gate: new(ByLane[Gate]), Stamp: time.Now().Unix, Shards: func() int { return 1 },
			Refusal: func(fsm.Batch) error { return refusal },
		})
		go p.Run(t.Context())
		synctest.Wait()
		submit := func(sequence uint64) (Delivery, error) {
			return p.Submit(t.Context(), fsm.Batch{Origin: "n2/0", Epoch: 1, Sequence: sequence, Count: 1, Records: fsm.AppendRecord(nil, put("ann", "s", nextWeek))}, Portion{})
		}
		first, err := submit(1)
		if err != nil || !slices.Equal(first.Statuses, []fsm.Status{fsm.Created}) {
			t.Fatal(first, err)
		}
		refusal = OutboxFull()
		if repeat, err := submit(1); err != nil || !slices.Equal(repeat.Statuses, first.Statuses) || repeat.Index < first.Index {
			t.Errorf("the repeat was answered %v (%v), the first %v", repeat, err, first)
		}
		if _, err := submit(2); !errors.Is(err, refusal) {
			t.Errorf("another batch: %v", err)
		}
	})
}
