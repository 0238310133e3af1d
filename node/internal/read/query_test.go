package read

import (
	"context"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node/internal/document"
	"headcount/node/internal/replica"
)

func TestAScanOutlastsReplacementsOfOtherSegments(t *testing.T) {
	machine, keeper := newSource(t, 0), document.NewKeeper(nil)
	apply := func(c cluster.Command) {
		if err := keeper.Apply(&raft.Log{Data: c.Encode()}); err != nil {
			t.Fatal(err)
		}
	}
	apply(cluster.Command{BeginLife: &cluster.Begin{Birth: birth, Nodes: []cluster.Node{{ID: "n1"}}}})
	disturbed := audienceQuery
	disturbed.answer = func(ctx context.Context, rd *Reader, r *replica.Replica, q audienceOf) (audience.Result, error) {
		number := keeper.Applied().Revision + 1
		machine.write(fsm.Record{Op: fsm.OpPut, ID: []byte("ann"), Segment: []byte("new"), Expiry: nextWeek})
		apply(cluster.Command{BeginReplacement: &cluster.Replacement{Title: "list", With: "new", Number: number}})
		machine.write(fsm.Record{Op: fsm.OpReplace, Segment: []byte("list"), With: []byte("new"), Number: number})
		apply(cluster.Command{EndReplacement: number})
		return audienceQuery.answer(ctx, rd, r, q)
	}
	rd := &Reader{Env: Env{Document: keeper}, Scans: newScanQueue(2)}
	for _, read := range []struct {
		expression string
		rank       bool
		want       error
	}{
		{"other", false, nil},
		{"other OR list", false, errInFlux},
		{"other", true, errInFlux},
	} {
		e, err := audience.Parse(read.expression)
		if err == nil {
			_, err = disturbed.askReplica(t.Context(), rd, &replica.Replica{Machine: machine.Machine}, audienceOf{Expr: e, Rank: read.rank})
		}
		if !errors.Is(err, read.want) {
			t.Errorf("%+v: %v", read, err)
		}
	}
}
