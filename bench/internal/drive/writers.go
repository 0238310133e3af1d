package drive

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"headcount/client"
)

const (
	writerTimeout = 2 * time.Second  // after which a writer asks another node
	settleTimeout = 30 * time.Second // for the last writes, and the count

	readyEvery = 500 * time.Millisecond
	ReadyMax   = time.Second // for an answer
)

// Writers write memberships of one segment, each of another user, at a fixed rate. Each repeats
// its write, at one node after the other, until it is acknowledged: as a client may, since a
// repeated write does no harm. So the number of users in the segment tells whether anything
// acknowledged is missing. As a load balancer would, they ask nodes that are ready.
type Writers struct {
	addresses []string
	unready   []atomic.Bool // by node
	load      Workload
	workers   *Workers
	pace      *Pace
	running   sync.WaitGroup
	settling  context.Context // ended: what is not acknowledged is given up
	giveUp    context.CancelFunc

	mu   sync.Mutex
	acks []time.Time
}

// StartWriters writes until [Writers.Stop].
func StartWriters(ctx context.Context, addresses []string, connections int, rate float64) (*Writers, error) {
	all := &Writers{addresses: addresses, unready: make([]atomic.Bool, len(addresses)), load: Workload{
		Segments: 1, Users: UsersMax, inOrder: true, Prefix: "failover-" + strconv.FormatUint(rand.Uint64(), 36) + "-",
	}}
	all.settling, all.giveUp = context.WithCancel(ctx)
	nodes := &Service{Open: func(_ context.Context, number int, _ Workload) (Sender, error) { return all.newWriter(number), nil }}
	var err error
	if all.workers, err = OpenWorkers(ctx, nodes, all.load, connections, UntilStopped); err != nil {
		all.giveUp()
		return nil, err
	}
	all.pace = NewPace(rate, UntilStopped)
	all.running.Go(func() { all.workers.Run(ctx, all.pace) })
	for i := range addresses {
		all.running.Go(func() { all.watch(i) })
	}
	return all, nil
}

// watch asks a node again and again whether it is ready.
func (all *Writers) watch(number int) {
	node := NewConnection(all.addresses[number], all.load, ReadyMax)
	defer node.Close()
	for !all.pace.IsStopped() {
		all.unready[number].Store(node.Ready() != nil)
		all.pace.Rest(time.Now().Add(readyEvery))
	}
}

// Stop begins no other write, and returns when those that were begun are acknowledged, or did
// not come to that in time.
func (all *Writers) Stop() {
	all.pace.Stop()
	late := time.AfterFunc(settleTimeout, all.giveUp)
	all.running.Wait()
	late.Stop()
	all.giveUp()
	all.workers.Close()
}

// writer sends one write at a time.
type writer struct {
	*Connection
	all  *Writers
	turn int // of the nodes: it is asked if it is ready
}

func (all *Writers) newWriter(number int) *writer {
	return &writer{all: all, turn: number, Connection: NewConnection(all.addresses[number%len(all.addresses)], all.load, writerTimeout)}
}

// connect goes to the first node from the one whose turn it is that is ready, or to that one if
// none is.
func (w *writer) connect() {
	address := w.all.addresses[w.turn%len(w.all.addresses)]
	for i := range w.all.addresses {
		if at := (w.turn + i) % len(w.all.addresses); !w.all.unready[at].Load() {
			address = w.all.addresses[at]
			break
		}
	}
	if address != w.client.Addr {
		w.Close()
		w.Connection = NewConnection(address, w.all.load, writerTimeout)
	}
}

// Send repeats a write until it is acknowledged.
func (w *writer) Send(batch []Membership, due time.Time, t *Tally) time.Duration {
	for w.all.settling.Err() == nil {
		w.connect()
		w.Reply.Reset()
		outcome, pause := w.Write(batch, due, t)
		if outcome == Acknowledged {
			w.all.mu.Lock()
			defer w.all.mu.Unlock()
			w.all.acks = append(w.all.acks, time.Now())
			break
		}
		if len(w.Reply.Body()) == 0 {
			pause = time.Millisecond // without a reply another node may take it at once
		}
		_ = Sleep(w.all.settling, pause)
		w.turn++
	}
	return 0
}

// Span is from a fault until its effect is over.
type Span struct{ From, To time.Time }

// Figures sums up what came of the writers, who have ended. A write is sent once, however often it is repeated.
// The gaps are the longest time without an acknowledgement around each fault.
func (all *Writers) Figures(faults []Span) (f Figures, sent uint64, gapsMilliseconds []float64) {
	slices.SortFunc(all.acks, time.Time.Compare)
	for _, fault := range faults {
		gapsMilliseconds = append(gapsMilliseconds, float64(gap(all.acks, fault).Microseconds())/1000)
	}
	f, _ = all.workers.Figures()
	return f, all.workers.total().sent, gapsMilliseconds
}

// Counted asks for the number of memberships that the cluster has of the writers'.
func (all *Writers) Counted(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	cluster, err := client.New(client.Options{RetriesMax: 10}, "http://"+all.addresses[0])
	if err != nil {
		return 0, err
	}
	defer cluster.Close()
	return cluster.Count(ctx, all.load.Prefix+"s0", client.Linearizable())
}

// gap is the longest time between two acknowledgements of which the later one comes after the
// fault, and the earlier one before its effect is over. The acks are in order. Where none came
// after the fault, it is the time since then.
func gap(acks []time.Time, fault Span) (longest time.Duration) {
	first, _ := slices.BinarySearchFunc(acks, fault.From, time.Time.Compare)
	if first == len(acks) {
		return time.Since(fault.From)
	}
	for i := max(first, 1); i < len(acks) && acks[i-1].Before(fault.To); i++ {
		longest = max(longest, acks[i].Sub(acks[i-1]))
	}
	return longest
}
