package raftgroup

import (
	"context"
	"sync"
	"time"

	"headcount/raftgroup/internal/logstore"
	"headcount/transport"
)

// HostOptions are what [OpenHost] needs.
type HostOptions struct {
	Dir       string // of the groups' directories
	Transport *transport.Transport
	Address   func(node string) (string, error)
	// Shares reports whether no program of an earlier version is in the cluster, or can come back.
	Shares func() bool
	// SnapshotRate bounds the bytes per second of all snapshots that are sent; 0: nothing does.
	SnapshotRate int64
}

// Host is what the groups of one node share.
type Host struct {
	options HostOptions
	sending throttle
	journal *logstore.Journal
	opened  time.Time

	stopped context.Context
	stop    context.CancelFunc
	done    sync.WaitGroup

	mu struct {
		sync.Mutex
		groups map[uint32]*raftTransport // of those that are open
		pulses map[pulseKey]*pulse       // that have not left
	}
}

// OpenHost is called before any group is opened.
func OpenHost(o HostOptions) (*Host, error) {
	h := &Host{options: o, sending: throttle{rate: o.SnapshotRate}, opened: time.Now()}
	var err error
	if h.journal, err = logstore.OpenJournal(o.Dir, h.pools); err != nil {
		return nil, err
	}
	h.stopped, h.stop = context.WithCancel(context.Background())
	h.mu.groups = make(map[uint32]*raftTransport)
	h.mu.pulses = make(map[pulseKey]*pulse)
	o.Transport.Handle(kindPulse, h.answerPulse)
	o.Transport.Handle(kindAppend, h.answerAppend)
	return h, nil
}

// Close is called when all groups are closed.
func (h *Host) Close() error {
	h.stop()
	h.done.Wait()
	return h.journal.Close()
}

func (h *Host) shares() bool { return h != nil && h.options.Shares() }

// Fewer groups seldom write at the same moment, and a larger append costs more than its system calls.
const (
	pooledGroupsMin = 5 // the cluster group and four shards
	pooledBytesMax  = 32 << 10
)

// pools reports whether an append of this size is to share its way to the disk or to a follower with other groups'.
func (h *Host) pools(bytes int) bool {
	if bytes > pooledBytesMax || !h.shares() {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.mu.groups) >= pooledGroupsMin
}

func (h *Host) age() time.Duration { return time.Since(h.opened) }

// serve passes on what comes for a group, until that stops.
func (h *Host) serve(t *raftTransport) {
	h.mu.Lock()
	h.mu.groups[t.number] = t
	h.mu.Unlock()
	<-t.stopped.Done()
	h.mu.Lock()
	delete(h.mu.groups, t.number)
	h.mu.Unlock()
}

// group returns nil for one that is not open.
func (h *Host) group(number uint32) *raftTransport {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.groups[number]
}
