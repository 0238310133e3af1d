package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/disk"
)

// savedLog is a closed log over many segments, and what was synced to it.
type savedLog struct {
	dir     string
	kind    Kind
	entries map[uint64]raft.Log
	last    uint64
	stable  map[string][]byte
}

func writeLog(t *testing.T, kind Kind) *savedLog {
	t.Helper()
	d := &savedLog{dir: t.TempDir(), kind: kind, entries: map[uint64]raft.Log{}, last: 200}
	must(t, d.open(d.dir, func(s *Store) {
		must(t, s.Set([]byte("LastVoteCand"), []byte("n1")))
		d.stable = s.stable.values
		for index := uint64(1); index <= d.last; index++ {
			l := raft.Log{Index: index, Term: 2, Data: bytes.Repeat(fmt.Append(nil, index), int(index))}
			must(t, s.StoreLog(&l))
			d.entries[index] = l
		}
	}))
	return d
}

func (d *savedLog) copy(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "copy")
	must(t, os.CopyFS(dir, os.DirFS(d.dir)))
	return dir
}

// open opens the log, or a copy of it, as a group without snapshots does.
func (d *savedLog) open(dir string, use func(*Store)) error {
	o := testLogOptions(dir, d.kind)
	o.SegmentBytes = 32 << 10
	s, err := Open(o)
	if err != nil {
		return err
	}
	if err = s.Recover(nil, 0); err == nil {
		use(s)
	}
	return errors.Join(err, s.Close())
}

// compare checks that a store has everything that was synced.
func (d *savedLog) compare(t *testing.T, s *Store) {
	t.Helper()
	if last, err := s.LastIndex(); err != nil || last != d.last {
		t.Errorf("the log ends with %d (%v), not %d", last, err, d.last)
	}
	for i := uint64(1); i <= d.last; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
		if want := d.entries[i]; l.Index != i || l.Term != want.Term || l.Type != want.Type || !bytes.Equal(l.Data, want.Data) {
			t.Fatalf("entry %d is another one", i)
		}
	}
	for key, want := range d.stable {
		if got, err := s.Get([]byte(key)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is %q (%v), not %q", key, got, err, want)
		}
	}
}

// After a power loss, of an append that was not synced any sectors may be on disk, and the control
// file may be as old as its last sync. That is no damage: the log goes on behind what was synced.
func TestTornAppendIsNoDamage(t *testing.T) {
	t.Parallel()
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	d := writeLog(t, WAL)
	last := d.last
	batch := func() (logs []*raft.Log) {
		for i := range 1 + random.IntN(5) {
			data := make([]byte, random.IntN(2000))
			for i := range data {
				data[i] = byte(random.IntN(4)) // so that some look like frames
			}
			logs = append(logs, &raft.Log{Index: last + 1 + uint64(i), Term: 9, Data: data})
		}
		return logs
	}
	keep := func(logs []*raft.Log) {
		for _, l := range logs {
			d.entries[l.Index], d.last = *l, l.Index
		}
		last = d.last
	}
	for round := range testenv.Rounds(t, 150, 25) {
		if err := d.open(d.dir, func(s *Store) {
			for range random.IntN(3) {
				logs := batch()
				if err := s.StoreLogs(logs); err != nil {
					t.Fatal(err)
				}
				keep(logs)
			}
		}); err != nil {
			t.Fatal(err)
		}
		segments := segmentsIn(filepath.Join(d.dir, "wal"))
		tail := segments[len(segments)-1]
		before, err := os.ReadFile(tail)
		if err != nil {
			t.Fatal(err)
		}
		lost := d.copy(t)
		logs := batch()
		if err := d.open(lost, func(s *Store) {
			if err := s.StoreLogs(logs); err != nil {
				t.Fatal(err)
			}
		}); err != nil {
			t.Fatal(err)
		}
		after, err := os.ReadFile(filepath.Join(lost, "wal", filepath.Base(tail)))
		if err != nil {
			t.Fatal(err)
		}
		before = append(before, make([]byte, max(0, len(after)-len(before)))...)
		percent := random.IntN(101)
		for at := 0; at < len(after); at += 512 {
			if random.IntN(100) < percent {
				copy(before[at:min(at+512, len(before))], after[at:])
			}
		}
		if err := os.WriteFile(tail, before, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := d.open(d.dir, func(s *Store) {
			kept, err := s.LastIndex()
			if err != nil {
				t.Fatal(err)
			}
			if kept > d.last {
				keep(logs)
			}
			d.compare(t, s)
			if random.IntN(3) == 0 {
				err = s.control.mark.set(d.last / 2)
			}
			if err != nil {
				t.Fatal(err)
			}
		}); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		_ = os.RemoveAll(lost)
	}
}

// Where nothing says up to where the log was synced, as after an earlier version, intact appends
// behind a damaged one do.
func TestDamageBeforeIntactAppendsIsNoTornEnd(t *testing.T) {
	t.Parallel()
	d := writeLog(t, WAL)
	segments := segmentsIn(filepath.Join(d.dir, "wal"))
	tail := segments[len(segments)-1]
	data, err := os.ReadFile(tail)
	if err != nil {
		t.Fatal(err)
	}
	data[segmentHeaderSize] ^= 4 // the kind of the first frame
	if err := errors.Join(os.WriteFile(tail, data, 0o600), os.Remove(filepath.Join(d.dir, disk.RetiredDir, disk.ControlFile))); err != nil {
		t.Fatal(err)
	}
	err = d.open(d.dir, func(*Store) {})
	if damage := new(disk.Damage); !errors.As(err, &damage) {
		t.Errorf("it opens: %v", err)
	}
}

// A follower drops entries that no majority has. Then the log ends earlier than it was synced.
func TestTruncatedLogIsNoDamage(t *testing.T) {
	t.Parallel()
	for _, kind := range []Kind{WAL, Bolt} {
		d := writeLog(t, kind)
		if err := d.open(d.dir, func(s *Store) {
			if err := s.DeleteRange(d.last-9, d.last); err != nil {
				t.Error(err)
			}
		}); err != nil {
			t.Fatal(err)
		}
		d.last -= 10
		if err := d.open(d.dir, func(s *Store) { d.compare(t, s) }); err != nil {
			t.Error(err)
		}
	}
}

// The control file has a vote before log.db does, and one of its slots may be damaged.
func TestVoteOutlivesDamageToTheControlFile(t *testing.T) {
	t.Parallel()
	d := writeLog(t, WAL)
	if err := d.open(d.dir, func(s *Store) {
		for term := range uint64(2) {
			if err := s.SetUint64([]byte("CurrentTerm"), 100+term); err != nil {
				t.Error(err)
			}
		}
	}); err != nil {
		t.Fatal(err)
	}
	for slot := range int64(2) {
		dir := d.copy(t)
		file, err := os.OpenFile(filepath.Join(dir, disk.RetiredDir, disk.ControlFile), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.WriteAt(make([]byte, 4096), controlSlots+slot*controlSlot)
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
		if err := d.open(dir, func(s *Store) {
			if term, err := s.GetUint64([]byte("CurrentTerm")); term != 101 || err != nil {
				t.Errorf("without slot %d the term is %d (%v), not 101", slot, term, err)
			}
		}); err != nil {
			t.Error(err)
		}
	}
}
