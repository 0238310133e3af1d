package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/fsm"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
)

// shard is what every node has of a shard: the way of its writes to the leader, and its counts, from a replica
// or from a mirror.
type shard struct {
	number  uint32
	node    *Node
	writes  *write.Batcher
	reads   *readRounds
	mirror  mirror
	hurries *readRounds // of readers who wait for the mirror
	frozen  frozen
	health  shardHealth

	replica atomic.Pointer[replica] // nil: this node has none open
	opening sync.Mutex              // held while one is made or opened
}

func newShard(n *Node, number uint32) *shard {
	s := &shard{number: number, node: n, reads: newReadRounds(), hurries: newReadRounds()}
	s.mirror.setLeader("")
	s.mirror.asOf.Store(int64(time.Since(n.started)))
	s.writes = write.NewBatcher(write.BatcherOptions{
		Shard: number, Route: s, Rounds: &n.rounds, Shards: func() int { return len(n.core.Load().shards) },
		Timeout: n.options.WriteTimeout, BytesMax: n.options.QueueBytesMax,
	})
	return s
}

// run serves the shard until the node stops.
func (s *shard) run() {
	n := s.node
	n.done.Go(func() { s.writes.Run(n.ctx, n.dir.Instance, n.dir.Epoch) })
	n.done.Go(func() { s.reads.run(n.ctx, s.askReadIndex) })
	n.done.Go(func() { s.hurries.run(n.ctx, s.hurryMirror) })
	n.done.Go(func() { s.keepMirror(n.ctx) })
	if err := s.keepReplica(n.ctx); err != nil {
		n.options.Fatal(fmt.Errorf("shard %d: %w", s.number, err))
	}
}

// whole returns this node's replica, nil if it has none or a damaged one.
func (s *shard) whole() *replica {
	if r := s.replica.Load(); r != nil && r.damaged.Load() == nil {
		return r
	}
	return nil
}

// serving returns this node's replica if that answers reads.
func (s *shard) serving() *replica {
	if r := s.whole(); r != nil && r.serves() {
		return r
	}
	return nil
}

// whyDamaged says that this node's replica is damaged, "" unless it is.
func (s *shard) whyDamaged() string {
	if r := s.replica.Load(); r != nil && r.damaged.Load() != nil {
		return fmt.Sprintf("shard %d is damaged on this node, see /readyz: ask another node", s.number)
	}
	return ""
}

// counted is a shard's counts: an [*fsm.Machine], or a [*tally] of one.
type counted interface {
	Index() uint64
	Shape() fsm.Shape
	Count(now int64, title []byte) (count int64, index uint64)
	Counts(now int64, visit func(title string, count int64)) (index uint64)
	UsedBytes() int64
}

// counts returns the replica's or the mirror's, whichever is further; nil if neither has any yet.
func (s *shard) counts() counted {
	mirrored := s.mirror.tally.Load()
	if r := s.serving(); r != nil && (mirrored == nil || r.machine.Index() >= mirrored.index) {
		return r.machine
	}
	if mirrored == nil {
		return nil
	}
	return mirrored
}

// waitIndex waits until [shard.counts] include an entry, or ctx ends.
func (s *shard) waitIndex(ctx context.Context, index uint64) error {
	if t, mirrored := s.counts().(*tally); mirrored && t.index < index {
		s.hurries.nextRound()
	}
	for c := s.counts(); c == nil || c.Index() < index; c = s.counts() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		moment, cancel := context.WithTimeout(ctx, retryPause) // the mirror may come first
		if r := s.serving(); r == nil || r.machine.WaitIndex(moment, index) != nil {
			<-moment.Done()
		}
		cancel()
	}
	return nil
}

// Leader returns the node that leads, "" if none is known, and a context that ends when that changes. While
// there is a mirror, the replica may not be in the group.
func (s *shard) Leader() (id string, until context.Context) {
	told := s.mirror.leader.Load()
	if r := s.whole(); r != nil && (told.id == "" || r.group.IsLeader()) {
		return r.group.Leader()
	}
	return told.id, told.until
}

// others lists the other nodes that have a replica: the leader first, those that were not heard lately last.
func (s *shard) others() []string {
	n := s.node
	leader, _ := s.Leader()
	rank := func(id string) uint64 { return 2*flag(!n.peers.Alive(id)) + flag(id != leader) }
	ids := slices.DeleteFunc(n.core.Load().placed[s.number].Nodes(), func(id string) bool { return id == n.options.Self.ID })
	slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return ids
}

// add queues a write for the shard's leader, see [write.Batcher.Add].
func (s *shard) add(record fsm.Record, then Then, ordered bool) (write.Ticket, error) {
	if why := s.whyDamaged(); why != "" {
		return write.Ticket{}, &NotApplied{Reason: why, RetryAfter: time.Second}
	}
	if err := s.checkUp(); err != nil {
		return write.Ticket{}, err
	}
	return s.writes.Add(record, then, ordered)
}

// Attempt delivers a batch of this node to the shard's leader once.
func (s *shard) Attempt(ctx context.Context, leader string, b fsm.Batch) (write.Delivery, error) {
	if r := s.whole(); r != nil && leader == r.self {
		return r.Submit(ctx, b)
	}
	return write.Forward(s.number, leader, b, func(payload []byte) ([]byte, error) {
		return s.node.peers.Call(ctx, leader, peers.KindForward, payload)
	})
}

// Requeue queues records whose users this shard has given to its children.
func (s *shard) Requeue(ctx context.Context, records []fsm.Record) []write.Ticket {
	// One core for all, so that the writes of a user take one way, in order.
	c := s.node.awaitCore(ctx, func(c *core) bool {
		return !slices.ContainsFunc(records, func(r fsm.Record) bool { return c.shardOf(r.ID) == s })
	})
	if c == nil {
		unheard := &NotApplied{Reason: fmt.Sprintf("shard %d has split, and this node has not heard how: ask another node", s.number), RetryAfter: time.Second}
		return slices.Repeat([]write.Ticket{write.Failed(unheard)}, len(records))
	}
	tickets := make([]write.Ticket, len(records))
	for i, r := range records {
		var err error
		if tickets[i], err = c.shardOf(r.ID).add(r, nil, true); err != nil {
			tickets[i] = write.Failed(err)
		}
	}
	return tickets
}
