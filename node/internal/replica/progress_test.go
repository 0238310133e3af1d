package replica

import (
	"math/rand/v2"
	"testing"
	"time"

	"headcount/node/internal/peers"
)

// A plain list of all marks says how fresh a machine is. progress may forget some, but never claims more.
func TestProgressNeverClaimsWhatIsNotApplied(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	var p progress
	var all []mark
	now, committed, applied := time.Now(), uint64(0), uint64(0)
	for range 5000 {
		now, committed = now.Add(time.Second), committed+r.Uint64N(3)
		all = append(all, mark{now, committed})
		p.expect(all[len(all)-1])
		p.expect(all[r.IntN(len(all))]) // an old report
		if r.IntN(80) == 0 {
			applied = min(applied+r.Uint64N(250), committed)
		}
		var want time.Time
		for _, m := range all {
			if m.index <= applied {
				want = m.at
			}
		}
		got, lacks := p.asOf(applied)
		if got.After(want) || lacks != (applied < committed) || !lacks && got != now || len(p.ahead) > marksMax {
			t.Fatalf("at %d of %d: as of %v with %d marks ahead, want %v", applied, committed, got, len(p.ahead), want)
		}
	}
}

func TestAFollowerIsNoFresherThanAMajorityConfirms(t *testing.T) {
	asked := time.Now()
	leader := peers.GroupReport{Term: 7, Command: 9, Replica: &peers.Replica{Index: 8}, Unconfirmed: time.Second}
	for name, c := range map[string]struct {
		term   uint64
		voters []string
		older  time.Duration
	}{
		"one of three voters":   {7, []string{"self", "b", "c"}, 0},
		"one of four voters":    {7, []string{"self", "b", "c", "d"}, time.Second},
		"it has no vote":        {7, []string{"b", "c", "d"}, time.Second},
		"it is in a later term": {8, []string{"self", "b", "c"}, time.Second},
	} {
		if got := markOf(leader, asked, "self", c.term, c.voters); asked.Sub(got.at) != c.older || got.index != 9 {
			t.Errorf("%s: index %d as of %v before the request, want 9 and %v", name, got.index, asked.Sub(got.at), c.older)
		}
	}
}
