package main

import "sync"

// ledger is what a cluster owes for the writes that it was sent. Its methods may be called from
// any goroutine.
type ledger struct {
	mu  sync.Mutex
	all map[key]owed
}

// key is what tells a membership from others.
type key struct{ user, segment uint32 }

// owed is what a cluster must hold and what it may hold of one membership, as expiries in Unix
// seconds: the later one wins, whichever came first.
type owed struct {
	acknowledged uint32 // the latest that was acknowledged; 0: none
	possible     uint32 // the latest that may have been applied; at least acknowledged
}

// add takes in what became of a request.
func (l *ledger) add(batch []membership, became outcome) {
	if became == notApplied {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range batch {
		k := key{m.user, m.segment}
		o := l.all[k]
		o.possible = max(o.possible, uint32(m.expiry))
		if became == acknowledged {
			o.acknowledged = max(o.acknowledged, uint32(m.expiry))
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
