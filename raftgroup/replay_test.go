package raftgroup

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

type watchedLog struct {
	raft.LogStore
	read atomic.Int64
}

func (l *watchedLog) GetLog(index uint64, entry *raft.Log) error {
	defer l.read.Add(1)
	*entry = raft.Log{Index: index, Data: make([]byte, readAheadBytes/10)}
	return nil
}

func TestReplayReadsOnlySoFarAheadOfTheMachine(t *testing.T) {
	t.Parallel()
	r := startReplicas(t, 1).all[0]
	for range 50 {
		r.mustApply(t, "x")
	}
	below, done := new(watchedLog), make(chan struct{})
	r.applying.Store(1)
	go func() {
		defer close(done)
		for index := range uint64(100) { // the later ones are not committed
			_ = replayedLog{below, r.Group, t.Context()}.GetLog(index+1, new(raft.Log))
		}
	}()
	for _, at := range []int64{1, 20} {
		for r.applying.Store(uint64(at)); below.read.Load() < at+11; {
			time.Sleep(time.Millisecond)
		}
		if time.Sleep(20 * time.Millisecond); below.read.Load() != at+11 {
			t.Errorf("%d entries are read while entry %d is applied", below.read.Load(), at)
		}
	}
	r.applying.Store(45)
	<-done
}
