package node

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/internal/fields"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

const (
	// mirrorEvery is how often a replica tells mirrors of changes. Readers who need more do not wait for it.
	mirrorEvery = 100 * time.Millisecond
	// mirrorQuietMax is after how long it tells them that there are none.
	mirrorQuietMax = 400 * time.Millisecond
)

// mirror is what the replicas of a shard tell a node that has none which serves. It is empty while there is one.
//
// The mirror asks, and the replica holds the reply back until it has news. So a replica keeps no list of
// mirrors, and a slow one gets fewer replies, not a queue.
//
//	request  shard; index, bucket and name of the titles of the mirror's tally; whether a reader waits; the leader that it knows
//	reply    the leader; the replica's age in milliseconds; a [tally], if there is a later one
type mirror struct {
	tally   atomic.Pointer[tally]
	leader  atomic.Pointer[toldLeader]
	changes atomic.Uint64 // of tally
	asOf    atomic.Int64  // a moment before which tally has all writes, in nanoseconds after [Node.started]
	tooOld  atomic.Bool   // no replica has answered for [Options.MirrorAgeMax]
}

type toldLeader struct {
	id    string
	until context.Context // another is told
	end   context.CancelFunc
}

func (m *mirror) setLeader(id string) {
	old := m.leader.Load()
	if old != nil && old.id == id {
		return
	}
	until, end := context.WithCancel(context.Background())
	if m.leader.Store(&toldLeader{id, until, end}); old != nil {
		old.end()
	}
}

// advance takes the tally that came for another, unless the mirror has got a later one meanwhile, or is empty and not to begin.
func (m *mirror) advance(from, t *tally, begin bool) {
	for old := m.tally.Load(); old == nil && begin || old != nil && cmp.Or(cmp.Compare(old.index, t.index), cmp.Compare(old.bucket, t.bucket)) < 0 || old == from; old = m.tally.Load() {
		if m.tally.CompareAndSwap(old, t) {
			m.changes.Add(1)
			return
		}
	}
}

// keepMirror keeps the mirror fresh whenever it is needed, until ctx ends.
func (s *shard) keepMirror(ctx context.Context) {
	n, m := s.node, &s.mirror
	stays := func(c *core) bool { return c.placed[s.number].StaysOn(n.options.Self.ID) }
	n.awaitCore(ctx, func(c *core) bool { return c.document.IsPlaced() })
	for answered := time.Now(); ctx.Err() == nil; {
		r := s.serving()
		if r != nil && stays(n.core.Load()) && s.overtakesMirror(r) {
			m.changes.Add(1)
			m.setLeader("")
			m.tooOld.Store(false)
			n.awaitCore(r.ctx, func(c *core) bool { return !stays(c) || !r.serves() })
			answered = time.Now()
		}
		round := time.Now()
		for _, id := range s.others() {
			if !s.refreshMirror(ctx, id, false) {
				continue
			}
			if answered = time.Now(); m.leader.Load().id != "" { // else that node may be cut off from the others
				break
			}
		}
		if answered.Before(round) {
			wait.Pause(ctx, mirrorEvery)
		}
		m.tooOld.Store(r == nil && time.Since(answered) > cmp.Or(n.options.MirrorAgeMax, math.MaxInt64))
	}
}

// overtakesMirror gives a replica a moment to get as far as the mirror, and empties the mirror if it does.
func (s *shard) overtakesMirror(r *replica) bool {
	ctx, cancel := context.WithTimeout(r.ctx, 2*mirrorEvery)
	defer cancel()
	t := s.mirror.tally.Load()
	return t == nil || r.machine.WaitIndex(ctx, t.index) == nil && s.mirror.tally.CompareAndSwap(t, nil)
}

// hurryMirror is a round of [shard.hurries].
func (s *shard) hurryMirror(ctx context.Context) (uint64, error) {
	if !slices.ContainsFunc(s.others(), func(id string) bool { return s.refreshMirror(ctx, id, true) }) {
		wait.Pause(ctx, retryPause)
	}
	return 0, nil // its readers look for themselves
}

// refreshMirror asks a node for news, and reports whether it answered.
func (s *shard) refreshMirror(ctx context.Context, id string, atOnce bool) bool {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	n, m := s.node, &s.mirror
	have := cmp.Or(m.tally.Load(), &tally{titles: new(titles)})
	request := fields.AppendText(fields.Append(nil, uint64(s.number), have.index, uint64(have.bucket), have.titles.name, flag(atOnce)), m.leader.Load().id)
	asked := time.Since(n.started)
	reply, err := n.peers.Call(ctx, id, peers.KindMirror, request)
	f := fields.Reader{Rest: reply}
	leader, age, t := f.Text(), time.Duration(f.Number())*time.Millisecond, have
	if len(f.Rest) > 0 {
		t = readTally(&f, have.titles)
	}
	if err != nil || f.Damaged {
		return false
	}
	if !atOnce && have.index == 0 {
		m.asOf.Store(int64(asked - age)) // what it said before was of no tally
	}
	if t != have {
		m.advance(have, t, !atOnce)
	}
	if atOnce {
		return true // the rest belongs to keepMirror
	}
	m.setLeader(leader)
	answered := min(time.Since(n.started), asked+mirrorQuietMax+mirrorEvery) // this process may have been paused since
	m.asOf.Store(max(m.asOf.Load(), int64(answered-age)))
	return true
}

// answerMirror handles kindMirror.
func (n *Node) answerMirror(ctx context.Context, payload []byte) ([]byte, error) {
	f := fields.Reader{Rest: payload}
	shard, index, bucket, titlesName, atOnce, theirLeader := uint32(f.Number()), f.Number(), int64(f.Number()), f.Number(), f.Number() == 1, f.Text()
	if f.Damaged {
		return nil, errors.New("a damaged request for counts")
	}
	for began := time.Now(); ctx.Err() == nil; {
		r, err := n.servingReplica(shard)
		if err != nil {
			return nil, err
		}
		reuseFor := time.Duration(0)
		if !atOnce {
			wait.Pause(ctx, wait.UntilNext(mirrorEvery))
			reuseFor = mirrorEvery / 10 // the mirrors that wake together share one
		}
		age, t := r.age(), r.tally(reuseFor)
		if t.index < index {
			return nil, errors.New("this replica is behind the mirror")
		}
		leader, _ := r.group.Leader()
		reply := fields.Append(fields.AppendText(nil, leader), uint64(age.Milliseconds()))
		switch {
		case t.index > index || t.bucket != bucket:
			return t.append(reply, titlesName), nil
		case atOnce || leader != theirLeader || time.Since(began) >= mirrorQuietMax:
			return reply, nil
		}
	}
	return nil, ctx.Err()
}

// lastTally is what a replica has told mirrors last.
type lastTally struct {
	sync.Mutex
	*tally
	at time.Time
}

// tally returns the replica's counts, or those that it had up to reuseFor ago.
func (r *replica) tally(reuseFor time.Duration) *tally {
	last := &r.told
	last.Lock()
	defer last.Unlock()
	now := r.node.clock.Now()
	bucket, known := now/r.node.core.Load().document.Birth.BucketSeconds, new(titles)
	if last.tally != nil {
		if last.bucket == bucket && (last.index == r.machine.Index() || time.Since(last.at) < reuseFor) {
			return last.tally
		}
		known = last.titles
	}
	for last.tally, last.at = nil, time.Now(); last.tally == nil; {
		last.tally = takeTally(r.machine, now, bucket, known)
	}
	return last.tally
}
