package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// stableStore is log.db. It has Raft's term and vote, says where the log is, and with [Bolt] has the log
// too. Everything but the log is written to [control] first, and is read from memory.
type stableStore struct {
	boltLog

	path    string
	control *control

	mu     sync.Mutex // is taken before that of boltLog
	values map[string][]byte
}

// openStable opens log.db, and creates it where the group has no data yet.
func openStable(dir string, c *control, hasData bool, logger hclog.Logger) (*stableStore, error) {
	s := &stableStore{path: filepath.Join(dir, "log.db"), control: c}
	if _, err := os.Stat(s.path); errors.Is(err, os.ErrNotExist) && !hasData {
		if err := replaceBolt(s.path, boltValues{boltLogBucket: {}, boltConfBucket: {}}); err != nil {
			return nil, err
		}
	}
	if err := c.mend(s.path, logger); err != nil {
		return nil, err
	}
	values, err := readBolt(s.path)
	if err != nil {
		return nil, err
	}
	s.values = values[boltConfBucket]
	s.db, err = openBolt(s.path)
	return s, err
}

// holdsLog reports whether the bbolt file with these values is log.db and has the log in it.
func holdsLog(values boltValues) bool {
	conf, isLogDB := values[boltConfBucket]
	return isLogDB && string(conf[string(logPlaceKey)]) != string(WAL)
}

// Set implements [raft.StableStore].
func (s *stableStore) Set(key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	values := maps.Clone(s.values)
	if values == nil {
		values = make(map[string][]byte)
	}
	values[string(key)] = bytes.Clone(value)
	if err := s.control.set(s.path, boltValues{boltLogBucket: {}, boltConfBucket: values}); err != nil {
		return err
	}
	s.values = values
	return s.set(key, value)
}

// Get implements [raft.StableStore].
func (s *stableStore) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, ok := s.values[string(key)]
	if !ok {
		return nil, raftboltdb.ErrKeyNotFound
	}
	return bytes.Clone(value), nil
}

// SetUint64 implements [raft.StableStore].
func (s *stableStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 implements [raft.StableStore].
func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%s: %s has %d bytes, not 8", s.path, key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}
