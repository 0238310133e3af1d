package write

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv/corpus"
	"headcount/node/internal/fault"
)

func TestOutcomesTravelWithTheirMeaning(t *testing.T) {
	applied := Delivery{Index: 7, Statuses: []fsm.Status{fsm.Created, fsm.Expired, fsm.Unchanged}}
	for _, applied.NextRound = range []uint64{0, 300} {
		got, err := parseOutcome(appendOutcome(nil, applied, nil), 3)
		if err != nil || !reflect.DeepEqual(got, applied) {
			t.Errorf("applied: %+v, %v", got, err)
		}
	}
	if _, err := parseOutcome(appendOutcome(nil, applied, nil), 2); err == nil {
		t.Error("three statuses for two records were taken")
	}
	for _, c := range []struct {
		name        string
		sent        error
		notProposed bool
		refused     *fault.NotApplied
	}{
		{name: "not proposed", sent: notProposed("no leader"), notProposed: true},
		{name: "refused", sent: &fault.NotApplied{Reason: "no", RetryAfter: 2 * time.Second}, refused: &fault.NotApplied{Reason: "no", RetryAfter: 2 * time.Second}},
		{name: "outbox full", sent: OutboxFull(), refused: OutboxFull().(*fault.NotApplied)},
		{name: "open", sent: errors.New("leadership lost")},
	} {
		_, err := parseOutcome(appendOutcome(nil, Delivery{}, c.sent), 1)
		var refused *fault.NotApplied
		errors.As(err, &refused)
		if err == nil || errors.Is(err, errNotProposed) != c.notProposed || !reflect.DeepEqual(refused, c.refused) {
			t.Errorf("%s arrives as %v", c.name, err)
		}
	}
}

func TestWhatErasuresHaveEndedTravels(t *testing.T) {
	sent := Delivery{
		Index: 7, NextRound: 300, Statuses: []fsm.Status{fsm.Erased, fsm.Created, fsm.Erased},
		Ended: []fsm.Ended{{}, {}, {Memberships: 200, Excluded: "optout"}},
	}
	reply := appendOutcome(nil, sent, nil)
	if got, err := parseOutcome(reply, 3); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("%+v, %v", got, err)
	}
	for length := range len(reply) {
		if got, err := parseOutcome(reply[:length], 3); err == nil {
			t.Errorf("its first %d bytes pass for %+v", length, got)
		}
	}
}

func TestABatchWithoutAPortionTravelsAsBeforeVersion5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startModel(t, 1).batchers[0][0].Route.(*modelShard).proposer
		b := fsm.Batch{Origin: "n1", Epoch: 1, Sequence: 1, Count: 1, Records: fsm.AppendRecord(nil, put("u", "s", nextWeek))}
		request := fsm.AppendBatch([]byte{3}, b)
		if got := appendForward(nil, 3, b, Portion{}); !bytes.Equal(got, request) {
			t.Errorf("the request is %x, want %x", got, request)
		}
		reply, err := Answer(t.Context(), request, func(uint32) (*Proposer, error) { return leader, nil })
		if want := []byte{forwardApplied, 2, byte(fsm.Created)}; err != nil || !bytes.Equal(reply, want) {
			t.Errorf("the reply is %x, want %x: %v", reply, want, err)
		}
	})
}

func FuzzForward(f *testing.F) {
	b := fsm.Batch{Origin: "n1", Epoch: 1, Sequence: 2, Count: 1, Records: fsm.AppendRecord(nil, put("u", "s", nextWeek))}
	f.Add(appendForward(nil, 3, b, Portion{}))
	f.Add(appendForward(nil, 3, b, Portion{Round: 300, Parts: wholePortion}))
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		shard, b, portion, err := parseForward(data)
		if err != nil {
			return
		}
		again, c, portionAgain, err := parseForward(appendForward(nil, shard, b, portion))
		if err != nil || again != shard || portionAgain != portion || c.Origin != b.Origin || !bytes.Equal(c.Records, b.Records) || c.Count != b.Count {
			t.Errorf("%+v became %+v, %v", b, c, err)
		}
	})
}

func FuzzOutcome(f *testing.F) {
	f.Add(appendOutcome(nil, Delivery{Index: 9, Statuses: []fsm.Status{1}}, nil), 1)
	f.Add(appendOutcome(nil, Delivery{}, OutboxFull()), 1)
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, data []byte, count int) {
		d, err := parseOutcome(data, count)
		if err == nil && len(d.Statuses) != count {
			t.Errorf("%d statuses for %d records", len(d.Statuses), count)
		}
	})
}
