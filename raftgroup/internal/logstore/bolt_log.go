package logstore

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"headcount/internal/durable"
)

// boltLog is the open file log.db, as a [raft.LogStore]. Another file can take its place: see [Store.rewriteBolt].
type boltLog struct {
	mu        sync.RWMutex // shared by all who use db
	db        *raftboltdb.BoltStore
	deletions int  // calls of DeleteRange
	clean     bool // the file has never had an entry that it lacks now
}

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{
		Path:        path,
		BoltOptions: &bbolt.Options{Timeout: boltLockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType},
	})
}

// FirstIndex implements [raft.LogStore].
func (b *boltLog) FirstIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.FirstIndex()
}

// LastIndex implements [raft.LogStore].
func (b *boltLog) LastIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.LastIndex()
}

// GetLog implements [raft.LogStore].
func (b *boltLog) GetLog(index uint64, l *raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.GetLog(index, l)
}

// StoreLog implements [raft.LogStore].
func (b *boltLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements [raft.LogStore].
func (b *boltLog) StoreLogs(logs []*raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.StoreLogs(logs)
}

// DeleteRange implements [raft.LogStore].
func (b *boltLog) DeleteRange(low, high uint64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deletions, b.clean = b.deletions+1, false
	return b.db.DeleteRange(low, high)
}

func (b *boltLog) set(key, value []byte) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.Set(key, value)
}

// rewriteBolt replaces log.db by a copy, which has none of its free pages. Writes wait only while the copy gets what
// came during the copying.
func (s *Store) rewriteBolt() error {
	b := s.stable
	b.boltLog.mu.RLock()
	deletions, clean := b.deletions, b.clean
	b.boltLog.mu.RUnlock()
	if clean {
		return nil
	}
	path := b.path + ".new"
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	spare, err := openBolt(path)
	if err != nil {
		return err
	}
	if err = copyLog(spare, b); err == nil {
		spare, err = s.switchBolt(spare, path, deletions)
	}
	if err := errors.Join(err, spare.Close(), os.RemoveAll(path)); err != nil {
		return fmt.Errorf("rewriting %s: %w", b.path, err)
	}
	return nil
}

// switchBolt completes a copy of log.db and puts it in place. It returns the file that is not in use afterwards.
func (s *Store) switchBolt(next *raftboltdb.BoltStore, path string, deletions int) (spare *raftboltdb.BoltStore, err error) {
	b := s.stable
	b.mu.Lock()
	defer b.mu.Unlock()
	b.boltLog.mu.Lock()
	defer b.boltLog.mu.Unlock()
	if b.deletions != deletions {
		return next, errors.New("the log was truncated meanwhile")
	}
	copied, err := next.LastIndex()
	if err != nil {
		return next, err
	}
	first, last, err := bounds(b.db)
	if err == nil {
		err = copyEntries(next, b.db, max(first, copied+1), last)
	}
	for key, value := range b.values {
		err = errors.Join(err, next.Set([]byte(key), value))
	}
	if err == nil {
		err = s.mustWrite(scrubs, "replacing log.db", func() error { return durable.Rename(path, b.path) })
	}
	if err != nil {
		return next, err
	}
	spare, b.db, b.clean = b.db, next, true
	return spare, nil
}
