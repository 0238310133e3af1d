package link

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// quietMax bounds how long a request is held, and so how long a goroutine outlives its leadership.
const quietMax = 10 * time.Second

// quiescence holds back the empty AppendEntries that Raft sends after every commit timeout, once a
// follower knows that the whole log is committed. Raft waits for the reply, so its timer rests too.
//
// A held request is sent after all if a heartbeat fails, or finds the follower at another commit index,
// which means that it has restarted.
//
// If the log grows, the held request is answered here as the last one was, so that the new entry need not
// wait for a round trip. Any reply renews the leader's lease, so this is done only for a follower that
// has answered within the last pulse.
//
// The zero value is ready.
type quiescence struct {
	mu        sync.Mutex
	last      uint64 // index of the last entry that was given to the log
	followers map[raft.ServerID]*quietFollower
}

// quietFollower is a follower that has confirmed, in a term, that the whole log is committed.
type quietFollower struct {
	term  uint64
	heard time.Time
	woken chan struct{} // closed when it leaves the map
}

// isIdle reports whether a request says only that the whole log is committed. The caller holds mu.
func (q *quiescence) isIdle(a *raft.AppendEntriesRequest) bool {
	return len(a.Entries) == 0 && a.PrevLogEntry == q.last && a.LeaderCommitIndex == q.last
}

// confirmed notes that a follower has accepted a request.
func (q *quiescence) confirmed(id raft.ServerID, a *raft.AppendEntriesRequest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.isIdle(a) {
		return
	}
	if q.followers == nil {
		q.followers = make(map[raft.ServerID]*quietFollower)
	}
	q.wake(id)
	q.followers[id] = &quietFollower{a.Term, time.Now(), make(chan struct{})}
}

// hold waits while a request says nothing new, and reports whether it may then count as accepted.
func (q *quiescence) hold(stopped context.Context, id raft.ServerID, a *raft.AppendEntriesRequest, heardWithin time.Duration) (accepted bool) {
	q.mu.Lock()
	f, idle := q.followers[id], q.isIdle(a)
	q.mu.Unlock()
	if !idle || f == nil || f.term != a.Term {
		return false
	}
	select {
	case <-f.woken:
	case <-time.After(quietMax):
	case <-stopped.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.isIdle(a) && time.Since(f.heard) < heardWithin
}

// heard notes the commit index in a follower's reply to a heartbeat. 0 stands for a failed heartbeat,
// and ends the follower's quiescence.
func (q *quiescence) heard(id raft.ServerID, commit uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if f := q.followers[id]; f != nil && commit == q.last {
		f.heard = time.Now()
	} else {
		q.wake(id)
	}
}

// appended notes the new end of the log.
func (q *quiescence) appended(index uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last = index
	for id := range q.followers {
		q.wake(id)
	}
}

// wake ends a follower's quiescence. The caller holds mu.
func (q *quiescence) wake(id raft.ServerID) {
	if f := q.followers[id]; f != nil {
		close(f.woken)
		delete(q.followers, id)
	}
}
