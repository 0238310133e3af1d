package shards

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/wire"
	"headcount/node/internal/fault"
	"headcount/node/internal/replica"
)

const (
	// FrozenFor is how long a shard stays frozen without a word from the node that makes the backup.
	FrozenFor        = 30 * time.Second
	FrozenPieceBytes = 256 << 10 // of one [FrozenRead]
)

// What a request of peers.KindFrozen asks for.
const (
	FrozenRead = iota // the next piece; a shorter one is the last
	FrozenKeep
	FrozenRelease
)

// Frozen is the snapshot of this node's replica that a backup reads. There is one at a time.
type Frozen struct {
	mu      sync.Mutex
	backup  string // its name; "": there is none
	content *io.PipeReader
	left    func() time.Duration // until it is released, unless the node that makes the backup is heard from
	expiry  *time.Timer
	writing sync.WaitGroup
}

// Take freezes a replica for the backup with this name.
func (f *Frozen) Take(r *replica.Replica, backup string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.backup != "" && f.backup != backup {
		return ErrBackingUp
	}
	f.release()
	began, hadIDs := time.Now(), hasIDs(r.Machine)
	write, release := r.Machine.Freeze()
	f.left = func() time.Duration { return FrozenFor }
	if hadIDs || hasIDs(r.Machine) { // the snapshot keeps the IDs, and the spool's files, from being purged
		f.left = func() time.Duration { return min(FrozenFor, r.CopyMax()-time.Since(began)) }
	}
	from, to := io.Pipe()
	f.backup, f.content = backup, from
	f.expiry = time.AfterFunc(f.left(), func() { _, _ = f.do(FrozenRelease, backup) })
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

// ErrGivenUp is the failure of a backup whose snapshot is gone.
var ErrGivenUp = errors.New("this node has cancelled the backup, because the backup stalled, took too long for cluster.purge_within, or held memory that the node needs: start a new backup")

// release ends the snapshot, if there is one. The caller holds mu.
func (f *Frozen) release() {
	if f.backup != "" {
		f.backup, f.left = "", nil // left refers to the replica, which may move away
		f.expiry.Stop()
		_ = f.content.Close() // never fails
		f.writing.Wait()
	}
}

// Close gives the backup up, if there is one.
func (f *Frozen) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.release()
}

func (f *Frozen) do(what uint64, backup string) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.backup != backup || backup == "" {
		return nil, ErrGivenUp
	}
	f.expiry.Reset(f.left())
	switch what {
	case FrozenRead:
		piece := bytes.NewBuffer(make([]byte, 0, FrozenPieceBytes+bytes.MinRead))
		_, err := piece.ReadFrom(io.LimitReader(f.content, FrozenPieceBytes))
		return piece.Bytes(), err
	case FrozenRelease:
		f.release()
	}
	return nil, nil
}

// AnswerFrozen handles peers.KindFrozen.
func (set *Set) AnswerFrozen(_ context.Context, payload []byte) ([]byte, error) {
	f := wire.Reader{Rest: payload}
	s, err := set.shard(uint32(f.Number()))
	if err != nil {
		return nil, err
	}
	return s.Frozen.do(f.Number(), f.Text())
}

// ErrBackingUp refuses a second backup.
var ErrBackingUp = &fault.Busy{Reason: "this node is writing a backup already: ask again, or another node", RetryAfter: 5 * time.Second}
