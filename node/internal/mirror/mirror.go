// Package mirror lets a node count a shard that it does not hold. A [Mirror] has the shard's count of each segment, a
// [Tally], and no users. It is empty while the node has a replica that serves.
//
// The mirror asks, and the replica holds the reply back until it has news. So a replica keeps no list of
// mirrors, and a slow one gets fewer replies, not a queue.
//
//	request  shard; index, bucket and name of the titles of the mirror's tally; whether a reader waits; the leader that it knows;
//	         the tally's bytes of memory
//	reply    the leader; the replica's age in milliseconds; a tally, if there is a later one
package mirror

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"headcount/internal/wire"
)

const (
	// freshAgeMax is the age up to which clients are told no age.
	freshAgeMax = time.Second
	// AgeTrustedFor is for how long a read may rely on an age that [Mirror.Age] has returned. A read takes the age first,
	// and may then wait five seconds for counts. A read that can wait longer takes the age again at its end.
	AgeTrustedFor = 6 * time.Second
)

// Mirror is what a node knows of one shard from the replicas of other nodes. Its methods may be called from any goroutine.
type Mirror struct {
	shard   uint32
	began   time.Time
	tally   atomic.Pointer[Tally]
	leader  atomic.Pointer[toldLeader]
	changes atomic.Uint64
	asOf    atomic.Int64 // a moment before which tally has all writes, in nanoseconds after began

	// heldUntil is the time after began until which the empty mirror takes only fresh counts. Only [Mirror.Refresh] uses it.
	heldUntil time.Duration
}

type toldLeader struct {
	id    string
	until context.Context // ends when another leader is told
	end   context.CancelFunc
}

// New returns an empty mirror.
func New(shard uint32) *Mirror {
	m := &Mirror{shard: shard, began: time.Now()}
	m.setLeader("")
	return m
}

// Tally returns the shard's counts, nil while the mirror is empty.
func (m *Mirror) Tally() *Tally { return m.tally.Load() }

// Changes returns a number that grows whenever the tally changes, or the mirror takes over.
func (m *Mirror) Changes() uint64 { return m.changes.Load() }

// Age returns an upper bound of how long ago the tally last included all committed writes. Without a tally, it returns for
// how long the node has been without counts, or the age of the older counts that the mirror is about to take.
func (m *Mirror) Age() time.Duration { return time.Since(m.began) - time.Duration(m.asOf.Load()) }

// Leader returns the node that was last said to lead, or "", and a context that ends when that changes.
func (m *Mirror) Leader() (id string, until context.Context) {
	told := m.leader.Load()
	return told.id, told.until
}

// TakeOver records that this node's replica has stopped answering reads, and that the replica had every write from before
// asOf.
func (m *Mirror) TakeOver(asOf time.Time) {
	if m.Tally() == nil {
		m.asOf.Store(int64(asOf.Sub(m.began)))
	}
	m.changes.Add(1)
}

// Empty discards the tally t, which may be nil, because this node's replica has caught up with it. If the mirror has a
// different tally by now, Empty does nothing and returns false.
func (m *Mirror) Empty(t *Tally) bool {
	if t != nil && !m.tally.CompareAndSwap(t, nil) {
		return false
	}
	m.changes.Add(1)
	m.setLeader("")
	return true
}

// Call sends a request to [Answer] on another node.
type Call func(request []byte) (reply []byte, err error)

// Refresh asks a replica for changes to the counts, and reports whether the replica answered. The answer may take quietMax
// if nothing changes. Only one goroutine may call Refresh.
func (m *Mirror) Refresh(call Call) bool {
	asked := time.Since(m.began)
	have, r, ok := m.ask(call, false)
	if !ok {
		return false
	}
	answered := min(time.Since(m.began), asked+quietMax+Every) // this process may have been paused since
	asOf := answered - r.age
	switch {
	case have.index != 0:
		m.advance(have, r.tally, true)
		m.asOf.Store(max(m.asOf.Load(), int64(asOf)))
	case m.admitFirstTally(asOf):
		m.asOf.Store(int64(asOf)) // the earlier value was of no tally
		m.advance(have, r.tally, true)
	}
	m.setLeader(r.leader)
	return true
}

// admitFirstTally reports whether the empty mirror may take a tally that has all writes from before asOf. A read that was
// told a small age must not get old counts. So if the tally is older than [Mirror.Age] says, the mirror only raises its age,
// and stays empty until such reads have ended, or until a replica has fresh counts.
func (m *Mirror) admitFirstTally(asOf time.Duration) bool {
	now := time.Since(m.began)
	if now-asOf <= freshAgeMax {
		return true
	}
	if asOf < time.Duration(m.asOf.Load()) {
		m.asOf.Store(int64(asOf - quietMax)) // with a margin, since the same counts seem a little older in some replies
		m.heldUntil = now + AgeTrustedFor
	}
	return now >= m.heldUntil
}

// Hurry asks for the counts as they are now, for a reader who waits. It leaves an empty mirror empty.
func (m *Mirror) Hurry(call Call) bool {
	have, r, ok := m.ask(call, true)
	if ok {
		m.advance(have, r.tally, false)
	}
	return ok
}

type reply struct {
	leader string
	age    time.Duration
	tally  *Tally // the one that was asked with, if there is no news
}

func (m *Mirror) ask(call Call, atOnce bool) (have *Tally, r reply, ok bool) {
	have = cmp.Or(m.Tally(), &Tally{titles: new(titles)})
	leader, _ := m.Leader()
	encoded, err := call(request{m.shard, have.index, have.bucket, have.titles.name, atOnce, leader, have.used}.encode())
	f := wire.Reader{Rest: encoded}
	r = reply{f.Text(), time.Duration(f.Number()) * time.Millisecond, have}
	if len(f.Rest) > 0 {
		r.tally = readTally(&f, have.titles)
	}
	return have, r, err == nil && !f.Damaged
}

// advance replaces the tally from with t. It does nothing if the mirror has got a later tally meanwhile, or if the mirror is
// empty and begin is false.
func (m *Mirror) advance(from, t *Tally, begin bool) {
	for t != from {
		old := m.Tally()
		isWanted := old == from || old == nil && begin ||
			old != nil && cmp.Or(cmp.Compare(old.index, t.index), cmp.Compare(old.bucket, t.bucket)) < 0
		if !isWanted {
			return
		}
		if m.tally.CompareAndSwap(old, t) {
			m.changes.Add(1)
			return
		}
	}
}

func (m *Mirror) setLeader(id string) {
	old := m.leader.Load()
	if old != nil && old.id == id {
		return
	}
	until, end := context.WithCancel(context.Background())
	if m.leader.Store(&toldLeader{id, until, end}); old != nil {
		old.end()
	}
}
