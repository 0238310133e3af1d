package api

import (
	"context"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/node"
	"headcount/pg/memberlists"
)

// Erase does not know what has ended, which a shard's leader may not know either.
func (t *town) Erase(ids [][]byte, _ int64) ([]node.Erasure, []node.ShardIndex, error) {
	records, statuses, erasures := make([]fsm.Record, len(ids)), make([]fsm.Status, len(ids)), make([]node.Erasure, len(ids))
	for i, id := range ids {
		records[i] = fsm.Record{Op: fsm.OpErase, ID: id}
	}
	reached, err := t.WriteAll(records, statuses)
	for i, status := range statuses {
		erasures[i].Status = status
	}
	return erasures, reached, err
}

func (t *town) Remains(context.Context, node.Read, [][]byte) (node.Remains, error) {
	return node.Remains{Stage: memberlists.Copied}, t.readErr
}

func (t *town) PersonalData(_ context.Context, id []byte) (node.PersonalData, error) {
	memberships, err := t.User(node.Read{}, id)
	return node.PersonalData{Time: t.now.Unix(), Memberships: memberships}, err
}

// A 503 promises that nothing was changed.
func TestAnErasureThatFailsInPartSaysSo(t *testing.T) {
	town := newTown()
	town.refuse = func(r fsm.Record) (fsm.Status, error) {
		switch string(r.ID) {
		case "down":
			return fsm.NotApplied, &node.NotApplied{Reason: "no leader"}
		case "full":
			return fsm.SuppressionsFull, nil
		}
		return 0, nil
	}
	s := serve(t, town, Options{})
	for ids, want := range map[string]struct {
		status int
		words  string
	}{
		`"ann","bob"`:  {200, `{"users":[{},{}]}`},
		`"down"`:       {503, "no leader"},
		`"ann","down"`: {504, `"erased":1`},
		`"full","ann"`: {409, `"erased":1`},
		`"ann",""`:     {400, "is empty"},
	} {
		if got := s.do(t, "DELETE", "/users", `{"IDs":[`+ids+`]}`); got.status != want.status || !strings.Contains(got.body, want.words) {
			t.Errorf("%s: %v, want %v", ids, got, want)
		}
	}
}
