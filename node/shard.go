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
	"headcount/internal/wait"
	"headcount/node/internal/mirror"
	"headcount/node/internal/replica"
	"headcount/node/internal/write"
)

// shard is what every node has of a shard: the way of its writes to the leader, and its counts, from a replica
// or from a mirror.
type shard struct {
	number  uint32
	node    *Node
	writes  *write.Batcher
	reads   *readRounds
	mirror  *mirror.Mirror
	hurries *readRounds // of readers who wait for the mirror
	frozen  frozen
	health  shardHealth

	unanswered atomic.Bool // no replica has answered the mirror for [Options.MirrorAgeMax]
	advanced   wait.Signal // [shard.counts] may include a later entry
	recheck    wait.Wakeup // of keepMirror: the replica may no longer do without it

	replica atomic.Pointer[replica.Replica] // nil: this node has none open
	opening sync.Mutex                      // held while one is made or opened
}

func newShard(n *Node, number uint32) *shard {
	s := &shard{number: number, node: n, mirror: mirror.New(number), recheck: wait.NewWakeup(), reads: newReadRounds(), hurries: newReadRounds()}
	s.writes = write.NewBatcher(write.BatcherOptions{
		Shard: number, Route: s, Rounds: &n.rounds, Shards: func() int { return len(n.core.Load().shards) },
		Timeout: n.options.WriteTimeout, BytesMax: n.options.QueueBytesMax,
	})
	return s
}

// run serves the shard until the node stops.
func (s *shard) run() {
	n := s.node
	n.done.Go(func() { s.writes.Run(n.ctx, n.dir.Instance, n.dir.Stamp().Epoch) })
	n.done.Go(func() { s.reads.run(n.ctx, s.askReadIndex) })
	n.done.Go(func() { s.hurries.run(n.ctx, s.hurryMirror) })
	n.done.Go(func() { s.keepMirror(n.ctx) })
	if err := s.keepReplica(n.ctx); err != nil {
		n.options.Fatal(fmt.Errorf("shard %d: %w", s.number, err))
	}
}

// whole returns this node's replica, nil if it has none or a damaged one.
func (s *shard) whole() *replica.Replica {
	if r := s.replica.Load(); r != nil && r.Damage() == nil {
		return r
	}
	return nil
}

// serving returns this node's replica if that answers reads.
func (s *shard) serving() *replica.Replica {
	if r := s.whole(); r != nil && r.Serves() {
		return r
	}
	return nil
}

// whyDamaged says that this node's replica is damaged, "" unless it is.
func (s *shard) whyDamaged() string {
	if r := s.replica.Load(); r != nil && r.Damage() != nil {
		return fmt.Sprintf("shard %d is damaged on this node, see /readyz: ask another node", s.number)
	}
	return ""
}

// counted is a shard's counts: an [*fsm.Machine], or a [*mirror.Tally] of one.
type counted interface {
	Index() uint64
	Shape() fsm.Shape
	Count(now int64, title []byte) (count int64, index uint64)
	Counts(now int64, visit func(title string, count int64)) (index uint64)
	UsedBytes() int64
}

// counts returns the replica's or the mirror's, whichever is further; nil if neither has any yet.
func (s *shard) counts() counted {
	mirrored := s.mirror.Tally()
	if r := s.serving(); r != nil && (mirrored == nil || r.Machine.Index() >= mirrored.Index()) {
		return r.Machine
	}
	if mirrored == nil {
		return nil
	}
	return mirrored
}

// waitIndex waits until [shard.counts] include an entry. It returns false if ctx ends before.
func (s *shard) waitIndex(ctx context.Context, index uint64) bool {
	if t, mirrored := s.counts().(*mirror.Tally); mirrored && t.Index() < index {
		s.hurries.nextRound()
	}
	return s.advanced.Until(ctx, func() bool {
		c := s.counts()
		return c != nil && c.Index() >= index
	})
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
func (s *shard) add(lane write.Lane, record fsm.Record, then Then, ordered bool) (write.Ticket, error) {
	if why := s.whyDamaged(); why != "" {
		return write.Ticket{}, &NotApplied{Reason: why, RetryAfter: time.Second}
	}
	if err := s.checkUp(); err != nil {
		return write.Ticket{}, err
	}
	if record.Op == fsm.OpPutRounded {
		sendRounded(&record, s.node.document.Newest())
	}
	return s.writes.Add(lane, record, then, ordered)
}
