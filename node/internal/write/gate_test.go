package write

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/fsm"
	"headcount/internal/wait"
)

const (
	modelNodes = 3
	commitTime = 2 * time.Millisecond // of an entry in a model
	noShard    = -1
)

// model is the write path of three nodes, from their batchers to the machines of the leaders. Node n leads the
// shards s with s%3 == n. It runs in a synctest bubble.
type model struct {
	t        *testing.T
	batchers [modelNodes][]*Batcher // by node and shard
	entries  atomic.Int64
	silent   atomic.Int64 // the shard that commits nothing, or noShard
}

// modelShard is both the route to a shard and its log.
type modelShard struct {
	*model
	number   int
	machine  *fsm.Machine
	proposer *Proposer
}

func startModel(t *testing.T, shards int) *model {
	m := &model{t: t}
	m.silent.Store(noShard)
	var rounds [modelNodes]ByLane[Rounds]
	var gates [modelNodes]ByLane[Gate]
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	count := func() int { return shards }
	for number := range shards {
		s := &modelShard{model: m, number: number, machine: newMachine()}
		s.proposer = NewProposer(ProposerOptions{
			Log: s, Machine: s.machine, Gate: &gates[number%modelNodes], Shards: count,
			Stamp: time.Now().Unix, Refusal: func(fsm.Batch) error { return nil },
		})
		running.Go(func() { s.proposer.Run(t.Context()) })
		for node := range modelNodes {
			q := NewBatcher(BatcherOptions{Shard: uint32(number), Route: s, Rounds: &rounds[node], Shards: count, Timeout: time.Minute, BytesMax: 1 << 20})
			m.batchers[node] = append(m.batchers[node], q)
			running.Go(func() { q.Run(t.Context(), strconv.Itoa(node), 1) })
		}
	}
	synctest.Wait()
	return m
}

func (s *modelShard) Leader() (string, context.Context) {
	return strconv.Itoa(s.number % modelNodes), context.Background()
}

func (s *modelShard) Requeue(context.Context, []fsm.Record) []Ticket { panic("nobody has moved") }

func (s *modelShard) Attempt(ctx context.Context, leader string, b fsm.Batch, portion Portion) (Delivery, error) {
	return Forward(uint32(s.number), leader, b, portion, func(payload []byte) ([]byte, error) {
		time.Sleep(rand.N(commitTime / 20)) // so the batches of a round arrive one by one
		return Answer(ctx, payload, func(uint32) (*Proposer, error) { return s.proposer, nil })
	})
}

func (s *modelShard) Apply(ctx context.Context, entry []byte) (any, error) {
	if s.silent.Load() == int64(s.number) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	s.entries.Add(1)
	time.Sleep(commitTime)
	return s.machine.Apply(&raft.Log{Index: s.machine.Index() + 1, Data: entry}), nil
}

// drive has so many writers on each node make so many writes each, to random shards that are not silent. It returns
// how long that takes.
func (m *model) drive(writers [modelNodes]int, writes int) time.Duration {
	began := time.Now()
	var writing sync.WaitGroup
	for node, batchers := range m.batchers {
		for range writers[node] {
			writing.Go(func() {
				for done := 0; done < writes; {
					shard := rand.IntN(len(batchers))
					if m.silent.Load() == int64(shard) {
						continue
					}
					time.Sleep(rand.N(time.Duration(1+node) * commitTime / 4)) // the nodes' writers differ in speed
					if err := write(m.t, batchers[shard], "u"); err != nil {
						m.t.Error(err)
					}
					done++
				}
			})
		}
	}
	writing.Wait()
	return time.Since(began)
}

func TestARoundOfAllNodesCostsOneEntryPerShard(t *testing.T) {
	for _, shards := range []int{1, 4, 16} {
		synctest.Test(t, func(t *testing.T) {
			const writes = 200
			m := startModel(t, shards)
			took := m.drive([...]int{21, 21, 22}, writes)
			if got, most := int(m.entries.Load()), shards*writes*5/4; got > most {
				t.Errorf("%d shards: %d entries, want at most %d", shards, got, most)
			}
			if most := writes * commitTime * 5 / 2; took > most {
				t.Errorf("%d shards: the writes took %v, want at most %v", shards, took, most)
			}
		})
	}
}

// One leader misses a node's round, as it does when the round happens to have no write for it.
func TestLeadersGetBackInStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const shards, roundTrips, writes = 3, 100, 30
		m := startModel(t, shards)
		began := time.Now()
		var nodes sync.WaitGroup
		for node, batchers := range m.batchers {
			// Otherwise the scheduler decides how many of the first writes make a round, and with that all later rounds.
			batchers[0].Rounds[Small].mu.delay.start(writes, commitTime, shards)
			batchers[0].Rounds[Small].want.Store(writes)
			nodes.Go(func() {
				for round := range roundTrips {
					var tickets []Ticket
					for i := range writes {
						shard := i % shards
						if node == 0 && round == 20 {
							shard = 1 + i%(shards-1)
						}
						ticket, err := batchers[shard].Add(Small, put("u", "s", nextWeek), nil, false)
						if err != nil {
							ticket = Failed(err)
						}
						tickets = append(tickets, ticket)
					}
					for _, ticket := range tickets {
						if _, _, err := ticket.Wait(); err != nil {
							t.Error(err)
						}
					}
				}
			})
		}
		nodes.Wait()
		if took, most := time.Since(began), roundTrips*commitTime*3/2; took > most {
			t.Errorf("the writes took %v, want at most %v", took, most)
		}
	})
}

func TestALoneWriterNeverWaitsAtTheGate(t *testing.T) {
	for _, shards := range []int{1, 4, 16} {
		synctest.Test(t, func(t *testing.T) {
			m := startModel(t, shards)
			m.drive([...]int{21, 21, 22}, 10)
			time.Sleep(roundMax)
			for i := range 50 {
				began := time.Now()
				err := write(t, m.batchers[i%modelNodes][i%shards], "u")
				if took := time.Since(began); err != nil || took > commitTime*21/20 {
					t.Fatalf("%d shards: write %d took %v: %v", shards, i, took, err)
				}
			}
		})
	}
}

func TestAGateStopsWaitingForNodesThatStayAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writes = 20
		m := startModel(t, 16)
		m.drive([...]int{21, 21, 22}, 10)
		m.drive([...]int{40, 0, 0}, 10)
		if took, most := m.drive([...]int{40, 0, 0}, writes), writes*commitTime*3/2; took > most {
			t.Errorf("the writes of the remaining node took %v, want at most %v", took, most)
		}
	})
}

func TestASilentShardDoesNotCloseTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silent, writes = 3, 200
		m := startModel(t, 16)
		usual := m.drive([...]int{21, 21, 22}, writes)
		m.silent.Store(silent)
		var stuck sync.WaitGroup
		stuck.Go(func() {
			for range writes {
				for _, batchers := range m.batchers {
					if _, err := batchers[silent].Add(Small, put("u", "s", nextWeek), nil, false); err != nil {
						t.Error(err)
					}
				}
				time.Sleep(commitTime)
			}
		})
		if took, most := m.drive([...]int{21, 21, 22}, writes), usual*3/2+2*roundMax; took > most {
			t.Errorf("the other shards' writes took %v, want at most %v", took, most)
		}
		stuck.Wait()
	})
}

func TestAGateWaitsLongerForMoreNodes(t *testing.T) {
	for nodes, want := range map[int]time.Duration{3: 2 * fillDelayMax, 12: 8 * fillDelayMax, 60: fillDelayLimit} {
		synctest.Test(t, func(t *testing.T) {
			var g Gate
			g.waitFor(nodes*wholePortion, time.Second, 2)
			began, proposer := time.Now(), wait.NewWakeup()
			g.enter(proposer, Portion{Parts: wholePortion}, 2)
			proposer.Await(nil, 0)
			if waited := time.Since(began); waited != want {
				t.Errorf("the first of %d nodes has waited for %v, want %v", nodes, waited, want)
			}
		})
	}
}
