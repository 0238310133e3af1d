package audit

import (
	"context"
	"sync"
	"time"

	"headcount/bench/internal/drive"
)

// Ledger is what a cluster owes for the writes that it was sent. Its methods may be called from
// any goroutine.
type Ledger struct {
	mu  sync.Mutex
	all map[key]owed
}

// NewLedger returns an empty one.
func NewLedger() *Ledger { return &Ledger{all: map[key]owed{}} }

// Len counts the memberships that were acknowledged, or may have been applied. No sender may be at work.
func (l *Ledger) Len() int { return len(l.all) }

// key is what tells a membership from others.
type key struct{ user, segment uint32 }

// owed is what a cluster must hold and what it may hold of one membership, as expiries in Unix
// seconds: the later one wins, whichever came first.
type owed struct {
	acknowledged uint32 // the latest that was acknowledged; 0: none
	possible     uint32 // the latest that may have been applied; at least acknowledged
}

// add takes in what became of a request.
func (l *Ledger) add(batch []drive.Membership, became drive.Outcome) {
	if became == drive.NotApplied {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range batch {
		k := key{m.User, m.Segment}
		o := l.all[k]
		o.possible = max(o.possible, uint32(m.Expiry))
		if became == drive.Acknowledged {
			o.acknowledged = max(o.acknowledged, uint32(m.Expiry))
		}
		l.all[k] = o
	}
}

// allows reports whether what is held of the membership is what may be: an expiry, to the end of
// its bucket, 0 for none.
func (o owed) allows(expiry int64, bucketSeconds int64) bool {
	if expiry == 0 {
		return o.acknowledged == 0
	}
	bucket := bucketOf(expiry, bucketSeconds)
	return bucket >= bucketOf(int64(o.acknowledged), bucketSeconds) && bucket <= bucketOf(int64(o.possible), bucketSeconds)
}

// bucketOf is the end of the bucket of an expiry: within one, the cluster does not tell expiries
// apart.
func bucketOf(expiry, bucketSeconds int64) int64 {
	return (expiry + bucketSeconds - 1) / bucketSeconds * bucketSeconds
}

// Opener opens senders to the addresses in turn, whose requests the ledger takes in.
func (l *Ledger) Opener(addresses []string) drive.Opener {
	return func(_ context.Context, number int, w drive.Workload) (drive.Sender, error) {
		r := &recorder{addresses: addresses, node: number, Connection: drive.NewConnection(addresses[number%len(addresses)], w, drive.ReplyTimeout), owed: l}
		return r, r.Ready()
	}
}

// recorder sends each request once, and notes what became of it.
type recorder struct {
	*drive.Connection
	addresses []string
	node      int // the address at it modulo their number is connected to
	owed      *Ledger
}

// Send goes on to the next node after anything but an acknowledgement.
func (r *recorder) Send(batch []drive.Membership, due time.Time, t *drive.Tally) time.Duration {
	outcome, pause := r.Write(batch, due, t)
	r.owed.add(batch, outcome)
	if outcome != drive.Acknowledged {
		r.Close()
		r.node++
		r.Connection = drive.NewConnection(r.addresses[r.node%len(r.addresses)], r.Load, drive.ReplyTimeout)
	}
	return pause
}
