package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/fields"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

const (
	// frozenFor is how long a shard stays frozen without a word from the node that makes the backup.
	frozenFor        = 30 * time.Second
	frozenPieceBytes = 256 << 10
)

// What a request of peers.KindFrozen asks for.
const (
	frozenRead = iota // the next piece; a shorter one is the last
	frozenKeep
	frozenRelease
)

// frozen is the snapshot of this node's replica that a backup reads. There is one at a time.
type frozen struct {
	mu      sync.Mutex
	backup  string // its name; "": there is none
	content *io.PipeReader
	left    func() time.Duration // until it is released, unless the node that makes the backup is heard from
	expiry  *time.Timer
	writing sync.WaitGroup
}

// freezeQuery takes the name of a backup, and returns the node that has frozen the shard for it.
var freezeQuery = query[string, string]{peers.KindFreeze, peers.AttemptTimeout, func(_ context.Context, n *Node, r *replica.Replica, backup string) (string, error) {
	return r.Self, n.core.Load().shards[r.Shard].frozen.take(r, backup)
}}

func (f *frozen) take(r *replica.Replica, backup string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.backup != "" && f.backup != backup {
		return errBackingUp
	}
	f.release()
	began, hadIDs := time.Now(), hasIDs(r.Machine)
	write, release := r.Machine.Freeze()
	f.left = func() time.Duration { return frozenFor }
	if hadIDs || hasIDs(r.Machine) { // it keeps them, and the spool's files, from being purged
		f.left = func() time.Duration { return min(frozenFor, r.CopyMax()-time.Since(began)) }
	}
	from, to := io.Pipe()
	f.backup, f.content = backup, from
	f.expiry = time.AfterFunc(f.left(), func() { _, _ = f.do(frozenRelease, backup) })
	f.writing.Go(func() {
		defer release()
		to.CloseWithError(write(to))
	})
	return nil
}

// hasIDs reports whether a machine's snapshot would have user IDs.
func hasIDs(m *fsm.Machine) bool {
	s := m.Stats()
	return s.OutboxBytes+s.OutboxWindowBytes > 0
}

var errGivenUp = errors.New("the backup was given up here, because it has stalled, has taken three fifths of cluster.purge_within, or held memory that the node needs: make another")

// release ends the snapshot, if there is one. The caller holds mu.
func (f *frozen) release() {
	if f.backup != "" {
		f.backup, f.left = "", nil // that has the replica, which may move away
		f.expiry.Stop()
		_ = f.content.Close() // never fails
		f.writing.Wait()
	}
}

func (f *frozen) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.release()
}

func (f *frozen) do(what uint64, backup string) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.backup != backup || backup == "" {
		return nil, errGivenUp
	}
	f.expiry.Reset(f.left())
	switch what {
	case frozenRead:
		piece := bytes.NewBuffer(make([]byte, 0, frozenPieceBytes+bytes.MinRead))
		_, err := piece.ReadFrom(io.LimitReader(f.content, frozenPieceBytes))
		return piece.Bytes(), err
	case frozenRelease:
		f.release()
	}
	return nil, nil
}

// answerFrozen handles peers.KindFrozen.
func (n *Node) answerFrozen(_ context.Context, payload []byte) ([]byte, error) {
	f := fields.Reader{Rest: payload}
	s, err := n.shard(uint32(f.Number()))
	if err != nil {
		return nil, err
	}
	return s.frozen.do(f.Number(), f.Text())
}
