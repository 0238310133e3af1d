package logstore

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/rafttest"
)

func commands(first, last uint64) (logs []*raft.Log) {
	for index := first; index <= last; index++ {
		logs = append(logs, &raft.Log{Index: index, Type: raft.LogCommand})
	}
	return logs
}

func TestWriteBehindKeepsOrderAndSaysWhatIsDurable(t *testing.T) {
	type write struct {
		logs []*raft.Log
		end  chan error
	}
	writes := make(chan write)
	w := newWriteBehind(func(logs []*raft.Log) error {
		end := make(chan error)
		writes <- write{logs, end}
		return <-end
	})
	durable := func(want uint64) {
		t.Helper()
		if got := w.durable(10); got != want {
			t.Errorf("entries up to %d are durable, want %d", got, want)
		}
	}
	durable(10) // it holds nothing back
	w.accept(commands(4, 5))
	durable(3)
	first := <-writes
	w.accept(commands(6, 6))
	w.accept(commands(7, 9))
	durable(3)
	waited := make(chan uint64, 2)
	for _, index := range []uint64{5, 9} {
		go func() { w.wait(index); waited <- index }()
	}
	first.end <- nil
	if got := <-waited; got != 5 {
		t.Errorf("entry %d was waited for before it was written", got)
	}
	second := <-writes // what came meanwhile, in one
	durable(5)
	if n := len(second.logs); n != 4 || second.logs[0].Index != 6 || second.logs[3].Index != 9 {
		t.Errorf("%d entries were written together, want those from 6 to 9", n)
	}
	select {
	case <-waited:
		t.Error("entry 9 was waited for before it was written")
	default:
	}
	second.end <- nil
	<-waited
	durable(10)

	w.accept(commands(10, 10))
	closed := make(chan struct{})
	go func() { w.close(); close(closed) }()
	last := <-writes
	select {
	case <-closed:
		t.Error("closed before everything was written")
	default:
	}
	last.end <- nil
	<-closed
}

// What is written at once comes after all that was accepted before it, also what the disk has not
// begun to write.
func TestLogWritesWhatWaitsFirst(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir(), WAL)
	const rounds = 20 // who gets in line first is not always the same
	for i := range uint64(rounds) {
		s.wal.mu.Lock()
		s.writes.accept(commands(4*i+1, 4*i+1))
		rafttest.Eventually(t, "the entry is being written", func() bool {
			s.writes.mu.Lock()
			defer s.writes.mu.Unlock()
			return len(s.writes.mu.waiting) == 0
		})
		s.writes.accept(commands(4*i+2, 4*i+3))
		stored := make(chan error)
		go func() { stored <- s.StoreLog(&raft.Log{Index: 4*i + 4, Type: raft.LogNoop}) }()
		time.Sleep(5 * time.Millisecond) // in which it would get in line for the disk
		s.wal.mu.Unlock()
		if err := <-stored; err != nil {
			t.Error(err)
		}
	}
	if first, last, err := bounds(s); err != nil || first != 1 || last != 4*rounds {
		t.Errorf("the log holds entries %d to %d (%v), want 1 to %d", first, last, err, 4*rounds)
	}
	closeStore(t, s)
}
