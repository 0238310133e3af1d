package main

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
	writersMax    = 24 * time.Hour   // longer than any failover takes
	writerTimeout = 2 * time.Second  // after which a writer asks another node
	settleTimeout = 30 * time.Second // for the last writes, and the count

	readyEvery = 500 * time.Millisecond
	readyMax   = time.Second // for an answer
)

// writers write memberships of one segment, each of another user, at a fixed rate. Each repeats
// its write, at one node after the other, until it is acknowledged: as a client may, since a
// repeated write does no harm. So the number of users in the segment tells whether anything
// acknowledged is missing. As a load balancer would, they ask nodes that are ready.
type writers struct {
	addresses []string
	unready   []atomic.Bool // by node
	load      workload
	workers   *workers
	pace      *pace
	running   sync.WaitGroup
	settling  context.Context // ended: what is not acknowledged is given up
	giveUp    context.CancelFunc

	mu   sync.Mutex
	acks []time.Time
}

func startWriters(ctx context.Context, addresses []string, connections int, rate float64) (*writers, error) {
	all := &writers{addresses: addresses, unready: make([]atomic.Bool, len(addresses)), load: workload{
		segments: 1, users: usersMax, inOrder: true, prefix: "failover-" + strconv.FormatUint(rand.Uint64(), 36) + "-",
	}}
	all.settling, all.giveUp = context.WithCancel(ctx)
	nodes := &service{open: func(_ context.Context, number int, _ workload) (sender, error) { return all.newWriter(number), nil }}
	var err error
	if all.workers, err = openWorkers(ctx, nodes, all.load, connections, writersMax); err != nil {
		all.giveUp()
		return nil, err
	}
	all.pace = newPace(rate, writersMax)
	all.running.Go(func() { all.workers.run(ctx, all.pace) })
	for i := range addresses {
		all.running.Go(func() { all.watch(i) })
	}
	return all, nil
}

// watch asks a node again and again whether it is ready.
func (all *writers) watch(number int) {
	node := newConnection(all.addresses[number], all.load, readyMax)
	defer node.close()
	for all.pace.stopped.Load() == 0 {
		all.unready[number].Store(node.ready() != nil)
		all.pace.rest(time.Now().Add(readyEvery))
	}
}

// stop begins no other write, and returns when those that were begun are acknowledged, or did
// not come to that in time.
func (all *writers) stop() {
	all.pace.stop()
	late := time.AfterFunc(settleTimeout, all.giveUp)
	all.running.Wait()
	late.Stop()
	all.giveUp()
	all.workers.close()
}

// writer sends one write at a time.
type writer struct {
	*connection
	all  *writers
	turn int // of the nodes: it is asked if it is ready
}

func (all *writers) newWriter(number int) *writer {
	return &writer{all: all, turn: number, connection: newConnection(all.addresses[number%len(all.addresses)], all.load, writerTimeout)}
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
		w.close()
		w.connection = newConnection(address, w.all.load, writerTimeout)
	}
}

// send repeats a write until it is acknowledged.
func (w *writer) send(batch []membership, due time.Time, t *tally) time.Duration {
	for w.all.settling.Err() == nil {
		w.connect()
		w.reply.Reset()
		outcome, pause := w.write(batch, due, t)
		if outcome == acknowledged {
			w.all.mu.Lock()
			defer w.all.mu.Unlock()
			w.all.acks = append(w.all.acks, time.Now())
			break
		}
		if len(w.reply.Body()) == 0 {
			pause = time.Millisecond // without a reply another node may take it at once
		}
		_ = sleep(w.all.settling, pause)
		w.turn++
	}
	return 0
}

// figures sums up what came of the writers, who have ended, around the faults.
func (all *writers) figures(kind string, faults []span) failoverFigures {
	slices.SortFunc(all.acks, time.Time.Compare)
	f := failoverFigures{Kind: kind, Sent: all.workers.total().sent}
	f.figures, _ = all.workers.figures()
	for _, fault := range faults {
		f.GapsMilliseconds = append(f.GapsMilliseconds, float64(gap(all.acks, fault).Microseconds())/1000)
	}
	return f
}

// counted asks for the number of memberships that the cluster has of the writers'.
func (all *writers) counted(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	cluster, err := client.New(client.Options{RetriesMax: 10}, "http://"+all.addresses[0])
	if err != nil {
		return 0, err
	}
	defer cluster.Close()
	return cluster.Count(ctx, all.load.prefix+"s0", client.Linearizable())
}

// gap is the longest time between two acknowledgements of which the later one comes after the
// fault, and the earlier one before its effect is over. The acks are in order. Where none came
// after the fault, it is the time since then.
func gap(acks []time.Time, fault span) (longest time.Duration) {
	first, _ := slices.BinarySearchFunc(acks, fault.from, time.Time.Compare)
	if first == len(acks) {
		return time.Since(fault.from)
	}
	for i := max(first, 1); i < len(acks) && acks[i-1].Before(fault.to); i++ {
		longest = max(longest, acks[i].Sub(acks[i-1]))
	}
	return longest
}
