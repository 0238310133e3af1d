package link

import (
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

// A heartbeat is answered whatever Raft is doing, and Raft hears of it in its own time.
func TestHeartbeatsAreAnsweredAtOnce(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, "n1")
	leader := g.all[0]
	term := leader.CurrentTerm()
	for _, c := range []struct {
		term    uint64
		success bool
	}{{term - 1, false}, {term, true}, {term + 1, true}} {
		transport := standalone(t, t.Context(), rafttest.Listen(t), "n9", nil)
		transport.Attach(leader.Raft)
		answered := make(chan raft.RPCResponse, 1)
		heartbeat := rafttest.Heartbeat(c.term)
		for range 3 { // more than there is room for
			transport.answerHeartbeat(raft.RPC{Command: heartbeat, RespChan: answered})
			got := <-answered
			if r, ok := got.Response.(*raft.AppendEntriesResponse); !ok || got.Error != nil || r.Success != c.success || r.Term != max(term, c.term) {
				t.Errorf("in term %d a heartbeat of term %d is answered with %+v", term, c.term, got)
			}
		}
		if !c.success {
			if len(transport.heartbeats) > 0 { // Raft knows nothing of a fence
				t.Error("Raft hears of a heartbeat that was refused")
			}
			continue
		}
		go transport.Serve()
		if rpc := <-transport.Consumer(); rpc.Command != heartbeat {
			t.Errorf("Raft hears %+v", rpc.Command)
		}
	}
	g.write("x")
}

func TestHeartbeatsFallInStepWithThePulse(t *testing.T) {
	const timeout, roundTrip = time.Second, 5 * time.Millisecond
	random, every := rand.New(rand.NewPCG(1, 1)), PulseEvery(timeout)
	for range 100 {
		last := time.Duration(random.Int64N(int64(time.Hour)))
		for i := range 20 {
			next := nextPulse(last+roundTrip+timeout/10+time.Duration(random.Int64N(int64(timeout/10))), timeout)
			if next-last > timeout/3 || i > 7 && (next%every != 0 || next-last != every) {
				t.Fatalf("heartbeat %d leaves at %v, after one at %v", i, next, last)
			}
			last = next
		}
	}
}

func TestAPulseAnswersEachGroup(t *testing.T) {
	t.Parallel()
	g := &replicas{t: t, dir: t.TempDir()}
	hub, follower := g.start("a", Fence{}).transport.options.Hub, g.start("b", Fence{Term: 5})
	var beating sync.WaitGroup
	for _, c := range []struct {
		group      uint32
		term, want uint64
		err        error
	}{{1, 4, 5, nil}, {2, 5, 0, errNotOpen}, {1, 5, 5, nil}} {
		beating.Go(func() {
			leader := Transport{options: Options{Hub: hub, Number: c.group, HeartbeatTimeout: 3 * time.Second}, stopped: t.Context()}
			if term, _, err := leader.beat("b", rafttest.Heartbeat(c.term)); term != c.want || !errors.Is(err, c.err) {
				t.Errorf("%+v: term %d, %v", c, term, err)
			}
		})
	}
	beating.Wait()
	for _, request := range [][]byte{nil, {2, 'a'}, {1, 'a', 0}} {
		if _, err := follower.transport.options.Hub.answerPulse(t.Context(), request); !errors.Is(err, errMalformed) {
			t.Errorf("%q: %v", request, err)
		}
	}
}
