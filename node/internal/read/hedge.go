package read

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"headcount/internal/wait"
)

const (
	// hedgeAfter is how much longer than a round trip a cheap read may take before a second replica is asked.
	hedgeAfter = 30 * time.Millisecond
	// One read in readsPerHedge may be asked twice, and hedgesSavedMax at once. So an overload grows by little.
	readsPerHedge  = 10
	hedgesSavedMax = 100
)

// cheapRequestBytes is the largest request that a replica answers well within hedgeAfter.
const cheapRequestBytes = 64 << 10

// hedgeBudget bounds the fraction of the reads that are hedged. The zero value is full.
type hedgeBudget struct {
	owed  atomic.Int64 // reads that have yet to pay for earlier hedges
	spent atomic.Uint64
}

func (b *hedgeBudget) earn() {
	if b.owed.Load() > 0 {
		b.owed.Add(-1)
	}
}

func (b *hedgeBudget) spend() bool {
	if b.owed.Load() >= hedgesSavedMax*readsPerHedge {
		return false
	}
	b.owed.Add(readsPerHedge)
	b.spent.Add(1)
	return true
}

// Hedged returns how many reads were sent to a second replica because the first was late.
func (rd *Reader) Hedged() uint64 { return rd.hedges.spent.Load() }

// attempt is what one node has answered.
type attempt struct {
	node     string
	reply    []byte
	err      error
	overtook bool // the first node, which has not answered yet
}

// attempts asks one node after the other, and yields their answers as they come. At each tick of late, which may be nil, it
// asks the next node beside a single open request, if the budget allows (Dean and Barroso, "The Tail at Scale", 2013).
// Requests that are open when the loop ends are cancelled, and not waited for: their node may be frozen.
func (b *hedgeBudget) attempts(ctx context.Context, workers *wait.Workers, nodes []string, late <-chan time.Time, call func(context.Context, string) ([]byte, error)) iter.Seq[attempt] {
	return func(yield func(attempt) bool) {
		b.earn()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		answers := make(chan attempt, len(nodes)) // so that a late answer finds room
		asked, answered, firstIsOpen := 0, 0, true
		askNext := func() {
			node := nodes[asked]
			asked++
			workers.Go(func() {
				reply, err := call(ctx, node)
				answers <- attempt{node: node, reply: reply, err: err}
			})
		}
		for answered < len(nodes) {
			if asked == answered {
				askNext()
			}
			select {
			case <-late:
				if asked == answered+1 && asked < len(nodes) && b.spend() {
					askNext()
				}
			case a := <-answers:
				answered++
				firstIsOpen = firstIsOpen && a.node != nodes[0]
				a.overtook = firstIsOpen
				if !yield(a) {
					return
				}
			}
		}
	}
}
