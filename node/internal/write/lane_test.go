package write

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"headcount/fsm"
)

// steppedLog commits an entry only when its test says so, in the order in which they were proposed. It has one node's
// batcher before it, and runs in a synctest bubble.
type steppedLog struct {
	t        *testing.T
	batcher  *Batcher
	machine  *fsm.Machine
	proposed chan func() // commits that entry
	users    int
}

func startSteppedLog(t *testing.T) *steppedLog {
	l := &steppedLog{t: t, machine: newMachine(), proposed: make(chan func(), 100)} // more than are ever in flight
	p := NewProposer(ProposerOptions{
		Log: l, Machine: l.machine, Gate: new(ByLane[Gate]), Stamp: time.Now().Unix, Shards: func() int { return 1 },
		Refusal: func(fsm.Batch) error { return nil },
	})
	var running sync.WaitGroup
	running.Go(func() { p.Run(t.Context()) })
	t.Cleanup(running.Wait)
	l.batcher = startBatcher(t, time.Minute, func(ctx context.Context, b fsm.Batch) (Delivery, error) { return p.Submit(ctx, b, Portion{}) })
	synctest.Wait()
	return l
}

func (l *steppedLog) Apply(ctx context.Context, entry []byte) (any, error) {
	result := make(chan any, 1)
	l.proposed <- func() { result <- l.machine.Apply(&raft.Log{Index: l.machine.Index() + 1, Data: entry}) }
	select {
	case r := <-result:
		return r, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// commit commits the oldest entry in flight, or the next one.
func (l *steppedLog) commit() {
	(<-l.proposed)()
	synctest.Wait()
}

func (l *steppedLog) add(lane Lane, r fsm.Record, ordered bool) Ticket {
	ticket, err := l.batcher.Add(lane, r, nil, ordered)
	if err != nil {
		l.t.Fatal(err)
	}
	return ticket
}

// addUsers adds so many new users, of whom about a thousand fill a batch, and returns the ticket of the last.
func (l *steppedLog) addUsers(lane Lane, users int) (last Ticket) {
	for range users {
		l.users++
		last = l.add(lane, put(fmt.Sprintf("%0120d", l.users), "s", nextWeek), false)
	}
	synctest.Wait()
	return last
}

// startImport leaves one entry of an import in flight, and several to come.
func (l *steppedLog) startImport() (last Ticket) {
	l.addUsers(Bulk, 1)
	return l.addUsers(Bulk, 6000)
}

func isDone(t Ticket) bool {
	select {
	case <-t.Done():
		return true
	default:
		return false
	}
}

func TestSmallWritesWaitOnlyForTheBulkEntryInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startSteppedLog(t)
		bulk, before := l.startImport(), l.machine.Index()
		var singles []Ticket
		for range fewWrites {
			singles = append(singles, l.addUsers(Small, 1))
		}
		for !isDone(bulk) {
			l.commit()
		}
		for i, single := range singles {
			if status, at, err := single.Wait(); status != fsm.Created || at.Index != before+2+uint64(i) {
				t.Errorf("write %d: status %d in entry %d after the import began: %v", i, status, at.Index-before, err)
			}
		}
	})
}

func TestManySmallWritesShareEntriesBesideBulkOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startSteppedLog(t)
		l.startImport()
		var last Ticket
		for range 100 {
			last = l.addUsers(Small, 1)
		}
		if got := len(l.proposed); got != 1+fewWrites {
			t.Errorf("%d entries are in flight", got)
		}
		for !isDone(last) {
			l.commit()
		}
		if got := last.batch.count; got != 100-fewWrites {
			t.Errorf("the last batch had %d writes", got)
		}
	})
}

func TestAFloodOfSmallWritesDoesNotStarveBulkOnes(t *testing.T) {
	for _, flood := range []int{1, fewWrites, 300} { // writes for each entry that is committed
		synctest.Test(t, func(t *testing.T) {
			l := startSteppedLog(t)
			bulk := l.startImport()
			const bulkEntriesMax, othersInFlightMax = 8, 1 + fewWrites
			for entries := 0; !isDone(bulk); entries++ {
				if entries > bulkEntriesMax*(1+othersInFlightMax) {
					t.Fatalf("flood of %d: the import has not ended after %d entries", flood, entries)
				}
				l.addUsers(Small, flood)
				l.commit()
			}
		})
	}
}

// Batches that go ahead have different senders, and the leader may get them in either order.
func TestOrderedSmallWritesDoNotGoAheadOfEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startSteppedLog(t)
		l.startImport()
		added := l.add(Small, put("ann", "s", nextWeek), true)
		synctest.Wait()
		removed := l.add(Small, fsm.Record{Op: fsm.OpDelete, ID: []byte("ann"), Segment: []byte("s")}, true)
		synctest.Wait()
		if got := l.batcher.queued(); !slices.Equal(got, []int{1}) {
			t.Errorf("batches of %v wait", got)
		}
		for !isDone(removed) {
			l.commit()
		}
		first, _, _ := added.Wait()
		if second, _, err := removed.Wait(); first != fsm.Created || second != fsm.Deleted {
			t.Errorf("statuses %d and %d: %v", first, second, err)
		}
	})
}

// Two senders with one name would have each other's batches ignored as old.
func TestEachSenderHasANameThatTellsItsLane(t *testing.T) {
	instance, seen := strings.Repeat("b", 32), map[string]bool{}
	for lane := range lanes {
		for sender := range lane.senders() {
			origin := lane.origin(instance, sender)
			if seen[origin] || laneOf(fsm.Batch{Origin: origin}) != lane {
				t.Errorf("sender %d of lane %d is called %s", sender, lane, origin)
			}
			seen[origin] = true
		}
	}
}
