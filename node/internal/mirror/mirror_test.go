package mirror

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/fsm"
)

// source is a machine that serves mirrors.
type source struct {
	machine *fsm.Machine
	cache   Cache
	age     time.Duration
}

func newSource() *source {
	s := &source{machine: fsm.New(fsm.Config{BucketSeconds: 3600, BlockBytes: 1 << 10})}
	s.machine.Apply(&raft.Log{Index: 1, Data: fsm.AppendSettings(nil, fsm.Settings{Revision: 1, SegmentsMax: 100})})
	return s
}

func (s *source) Age() time.Duration { return s.age }
func (s *source) Leader() string     { return "n2" }

func (s *source) Tally(reuseFor time.Duration) *Tally {
	return s.cache.Take(s.machine, time.Now().Unix, 3600, reuseFor)
}

func (s *source) call(request []byte) ([]byte, error) {
	return Answer(context.Background(), request, func(uint32) (*source, error) { return s, nil })
}

func (s *source) apply(op fsm.Op, user, title string) {
	index := s.machine.Index() + 1
	record := fsm.Record{Op: op, ID: []byte(user), Segment: []byte(title), Expiry: time.Now().Unix() + 86400}
	batch := fsm.Batch{Origin: "n1", Epoch: 1, Sequence: index, Count: 1, Records: fsm.AppendRecord(nil, record)}
	s.machine.Apply(&raft.Log{Index: index, Data: fsm.AppendBatch(fsm.AppendBatchHeader(nil, time.Now().Unix()), batch)})
}

// Segments come and go, so their titles travel only at times.
func TestAMirrorCountsWhatAPlainMapHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 0))
		s, m, model := newSource(), New(0), make(map[[2]string]bool)
		m.Refresh(s.call)
		for step := range 500 {
			user, title, isPut := fmt.Sprint(random.IntN(2)), fmt.Sprint("s", random.IntN(5)), random.IntN(2) == 0
			if model[[2]string{user, title}] = isPut; isPut {
				s.apply(fsm.OpPut, user, title)
			} else {
				s.apply(fsm.OpDelete, user, title)
			}
			if ask := []func(Call) bool{m.Refresh, m.Hurry}[random.IntN(2)]; !ask(s.call) {
				t.Fatalf("step %d: no answer", step)
			}
			got, want := make(map[string]int64), make(map[string]int64)
			m.Tally().Counts(0, func(title string, count int64) { got[title] = count })
			for membership, isIn := range model {
				if isIn {
					want[membership[1]]++
				}
			}
			if !maps.Equal(got, want) || m.Tally().Index() != s.machine.Index() {
				t.Fatalf("step %d: %v at %d, want %v at %d", step, got, m.Tally().Index(), want, s.machine.Index())
			}
		}
	})
}

func TestAMirrorNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ahead, behind, m := newSource(), newSource(), New(0)
		ahead.apply(fsm.OpPut, "ann", "s")
		if m.Hurry(ahead.call); m.Tally() != nil {
			t.Error("a reader has filled an empty mirror")
		}
		if !m.Refresh(ahead.call) || m.Refresh(behind.call) || m.Tally().Index() != ahead.machine.Index() {
			t.Errorf("it is at %d, want %d", m.Tally().Index(), ahead.machine.Index())
		}
		if m.Empty(new(Tally)) || !m.Empty(m.Tally()) || m.Tally() != nil {
			t.Error("only the tally that a replica has overtaken empties it")
		}
	})
}

func TestAMirrorIsAtLeastAsOldAsItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := newSource(), New(0)
		s.age = time.Minute
		m.Refresh(s.call)
		if leader, _ := m.Leader(); m.Age() < s.age || leader != "n2" {
			t.Errorf("it is %v old, and led by %q", m.Age(), leader)
		}
		s.age = 0
		m.Refresh(func(request []byte) ([]byte, error) {
			defer time.Sleep(time.Hour) // this process is paused while the reply waits
			return s.call(request)
		})
		if m.Age() < time.Hour-time.Second {
			t.Errorf("after a pause of an hour it is %v old", m.Age())
		}
	})
}

func TestAFirstTallyIsNeverOlderThanAReaderWasTold(t *testing.T) {
	for _, test := range []struct {
		name       string
		tookOver   bool
		ledAgainIn time.Duration
		takenIn    time.Duration
	}{
		{name: "after a start", ledAgainIn: time.Hour, takenIn: AgeTrustedFor},
		{name: "after the node's replica has stopped", tookOver: true, ledAgainIn: time.Hour, takenIn: AgeTrustedFor},
		{name: "the shard gets a leader meanwhile", ledAgainIn: time.Second, takenIn: time.Second},
		{name: "the shard has a leader"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, m := newSource(), New(0)
				if test.tookOver {
					time.Sleep(time.Hour)
					m.TakeOver(time.Now())
				}
				began := time.Now()
				for m.Tally() == nil && time.Since(began) < time.Minute {
					s.age = freshAgeMax / 2 // as that of a healthy follower, so from before the mirror began
					if time.Since(began) < test.ledAgainIn {
						s.age = time.Minute + time.Since(began).Truncate(time.Millisecond)
					}
					if !m.Refresh(s.call) {
						t.Fatal("a replica that has answered counts as silent")
					}
					if leader, _ := m.Leader(); m.Age() < s.age || leader != "n2" {
						t.Fatalf("the mirror is %v old and names the leader %q, but its source is %v old", m.Age(), leader, s.age)
					}
				}
				if took := time.Since(began); took < test.takenIn || took > test.takenIn+3*Every {
					t.Errorf("the mirror took its first tally after %v, want %v", took, test.takenIn)
				}
			})
		})
	}
}

func TestAMirrorLearnsOfASweepWithoutEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := newSource(), New(0)
		for user := range 5000 {
			s.apply(fsm.OpPut, fmt.Sprint(user), "s")
		}
		_, release := s.machine.Freeze()
		s.apply(fsm.OpEmpty, "", "s")
		m.Refresh(s.call)
		before := m.Tally().UsedBytes()
		release()
		s.machine.Reclaim(t.Context())
		if m.Refresh(s.call); m.Tally().UsedBytes() != s.machine.UsedBytes() || s.machine.UsedBytes() >= before {
			t.Errorf("of %d bytes, the replica still uses %d, and the mirror says %d", before, s.machine.UsedBytes(), m.Tally().UsedBytes())
		}
	})
}
