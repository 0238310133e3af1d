package write

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/corpus"
	"headcount/node/internal/fault"
)

func TestOutcomesTravelWithTheirMeaning(t *testing.T) {
	applied := Delivery{Index: 7, Statuses: []fsm.Status{fsm.Created, fsm.Expired, fsm.Unchanged}}
	got, err := parseOutcome(appendOutcome(nil, applied, nil), 3)
	if err != nil || !reflect.DeepEqual(got, applied) {
		t.Errorf("applied: %+v, %v", got, err)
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

func FuzzForward(f *testing.F) {
	b := fsm.Batch{Origin: "n1", Epoch: 1, Sequence: 2, Count: 1, Records: fsm.AppendRecord(nil, put("u", "s", nextWeek))}
	f.Add(appendForward(nil, 3, b))
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		shard, b, err := parseForward(data)
		if err != nil {
			return
		}
		again, c, err := parseForward(appendForward(nil, shard, b))
		if err != nil || again != shard || c.Origin != b.Origin || !bytes.Equal(c.Records, b.Records) || c.Count != b.Count {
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
