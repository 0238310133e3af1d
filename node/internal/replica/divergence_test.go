package replica

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"headcount/fsm"
	"headcount/node/internal/peers"
)

func TestDigestsJudge(t *testing.T) {
	three := []string{"a", "b", "c"}
	for _, test := range []struct {
		name   string
		noted  string // node, index, digest
		voters []string
		want   verdict
	}{
		{"nothing known", "", three, undisputed},
		{"all the same", "a1x b1x c1x", three, undisputed},
		{"another is wrong", "a1x b1y c1x", three, undisputed},
		{"this one is wrong", "a1x b1y c1y", three, wrong},
		{"as a nonvoter", "a1x b1y c1y", []string{"b", "c"}, wrong},
		{"two differ", "a1x b1y", three, disputed},
		{"all differ", "a1x b1y c1z", three, disputed},
		{"two and two", "a1x b1x c1y d1y", []string{"a", "b", "c", "d"}, disputed},
		{"newer ones tell nothing", "a1x b1y a2x b3y", three, disputed},
		{"a newer majority", "a1x b1y a2x c2x", three, undisputed},
		{"an older majority", "a1x b1x c1x a2x b2y", three, disputed},
		{"the other has left", "a1x b1y", []string{"a"}, undisputed},
	} {
		d := new(digests)
		for n := range strings.FieldsSeq(test.noted) {
			d.note(n[:1], peers.DigestAt{Index: uint64(n[1] - '0'), Digest: n[2:]})
		}
		if got, _ := d.judge("a", test.voters); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

// Under load, replicas are never at the same index when they report.
func TestReplicasNoteDigestsAtTheSameIndexes(t *testing.T) {
	m := newTestMachine(new(listener))
	for index := uint64(1); index <= 2*digestEvery+5; index++ {
		m.Apply(&raft.Log{Index: index, Data: fsm.AppendAck(nil, 0)})
	}
	if at := m.digests.shared.Load(); at == nil || at.Index != 2*digestEvery || at.Digest == "" || len(m.digests.byIndex) != 2 {
		t.Errorf("noted %v, the last is %v", m.digests.byIndex, at)
	}
}
