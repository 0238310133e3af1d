package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
)

func TestMain(m *testing.M) { testenv.SideBySide(m, 8) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func testLogOptions(dir string, kind Kind) Options {
	return Options{Dir: dir, Kind: kind, Logger: hclog.NewNullLogger(), Fatal: func(err error) { panic(err) }}
}

func openTestStore(t *testing.T, dir string, kind Kind) *Store {
	t.Helper()
	s, err := Open(testLogOptions(dir, kind))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func closeStore(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func appendEntries(t *testing.T, s *Store, from, to uint64) {
	t.Helper()
	for i := from; i <= to; i++ {
		l := &raft.Log{Index: i, Term: 1 + i/10, Type: raft.LogCommand, Data: fmt.Appendf(nil, "entry %d", i)}
		if err := s.StoreLog(l); err != nil {
			t.Fatal(err)
		}
	}
}

func wantEntries(t *testing.T, s *Store, from, to uint64) {
	t.Helper()
	first, last, err := bounds(s)
	if err != nil || first != from || last != to {
		t.Fatalf("the log holds %d to %d (%v), want %d to %d", first, last, err, from, to)
	}
	for i := from; i <= to; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil || string(l.Data) != fmt.Sprintf("entry %d", i) || l.Term != 1+i/10 {
			t.Fatalf("entry %d is %q of term %d, %v", i, l.Data, l.Term, err)
		}
	}
}

func TestLogMovesWhenTheSettingChanges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	at := uint64(0)
	for _, kind := range []Kind{Bolt, WAL, WAL, Bolt, Bolt, WAL} {
		s := openTestStore(t, dir, kind)
		if at > 0 {
			wantEntries(t, s, 1, at)
			if term, err := s.GetUint64([]byte("CurrentTerm")); term != at || err != nil {
				t.Errorf("the term is %d, %v; want %d", term, err, at)
			}
		}
		appendEntries(t, s, at+1, at+20)
		at += 20
		if err := s.SetUint64([]byte("CurrentTerm"), at); err != nil {
			t.Fatal(err)
		}
		closeStore(t, s)
	}
}

// A process may end at any step of a move: what decides is the word in the bbolt file.
func TestUnfinishedMoveOfTheLogBeginsAnew(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir, Bolt)
	appendEntries(t, s, 1, 30)
	closeStore(t, s)

	// A copy to the wal that was not finished.
	if err := os.Mkdir(filepath.Join(dir, "wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	w := openTestWAL(t, filepath.Join(dir, "wal"), dir, walSegmentBytes)
	if err := errors.Join(w.StoreLogs([]*raft.Log{{Index: 1, Data: []byte("half")}}), w.close()); err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, dir, WAL)
	wantEntries(t, s, 1, 30)
	appendEntries(t, s, 31, 40)

	// Entries that the bbolt file kept because the process ended before it let them go.
	if err := s.stable.StoreLog(&raft.Log{Index: 1, Data: []byte("left over")}); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	s = openTestStore(t, dir, Bolt)
	wantEntries(t, s, 1, 40)
	closeStore(t, s)
	if _, err := os.Stat(filepath.Join(dir, "wal")); !os.IsNotExist(err) {
		t.Errorf("the directory of the wal is still there: %v", err)
	}
}

func TestLostLogIsNotTakenForAnEmptyOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir, WAL)
	appendEntries(t, s, 1, 3)
	closeStore(t, s)
	if err := os.RemoveAll(filepath.Join(dir, "wal")); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []Kind{WAL, Bolt} {
		_, err := Open(testLogOptions(dir, kind))
		if err == nil || !strings.Contains(err.Error(), "is gone") {
			t.Errorf("as %s it opens: %v", kind, err)
		}
	}
}

// Raft goes on behind a snapshot that it installed: with a bbolt log there is then a
// gap, with a wal what lies before it goes.
func TestLogGoesOnBehindASnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir, Bolt)
	appendEntries(t, s, 1, 5)
	appendEntries(t, s, 100, 120)
	closeStore(t, s)

	s = openTestStore(t, dir, WAL)
	wantEntries(t, s, 100, 120)
	appendEntries(t, s, 500, 510)
	wantEntries(t, s, 500, 510)
	if err := s.DeleteRange(508, 510); err != nil { // a suffix that another leader did not have
		t.Fatal(err)
	}
	appendEntries(t, s, 508, 509)
	if err := s.DeleteRange(500, 503); err != nil { // what a snapshot covers
		t.Fatal(err)
	}
	for _, index := range []uint64{1, 120, 503, 510} {
		if err := s.GetLog(index, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("entry %d, which was cut off: %v", index, err)
		}
	}
	closeStore(t, s)
	s = openTestStore(t, dir, WAL)
	wantEntries(t, s, 504, 509)
	closeStore(t, s)
}

func TestLogKeepsItsSegmentsFew(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir, WAL)
	defer closeStore(t, s)
	data := make([]byte, 256<<10)
	const entries = 4 * walSegmentBytes / (256 << 10)
	for i := uint64(1); i <= entries; i++ {
		if err := s.StoreLog(&raft.Log{Index: i, Data: data}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.DeleteRange(1, entries-1); err != nil {
		t.Fatal(err)
	}
	var files []string
	rafttest.Eventually(t, "two segments at most are left", func() bool {
		files, _ = filepath.Glob(filepath.Join(dir, "wal", "*.wal")) // fails for a bad pattern only
		return len(files) <= 2
	})
}

// Requests may still read a log while its node stops. That ends no process.
func TestReadOfAClosedLogIsNoDamage(t *testing.T) {
	t.Parallel()
	for _, kind := range []Kind{Bolt, WAL} {
		s := openTestStore(t, t.TempDir(), kind)
		appendEntries(t, s, 1, 3)
		closeStore(t, s)
		if err := s.GetLog(2, new(raft.Log)); err == nil {
			t.Errorf("%s: an entry is read from a closed log", kind)
		}
	}
}

// BenchmarkStoreLogs appends entries of 16 KiB, about what 200 memberships take.
func BenchmarkStoreLogs(b *testing.B) {
	for _, kind := range []Kind{Bolt, WAL} {
		b.Run(string(kind), func(b *testing.B) {
			s, err := Open(testLogOptions(b.TempDir(), kind))
			if err != nil {
				b.Fatal(err)
			}
			defer s.Close()
			data := make([]byte, 16<<10)
			b.SetBytes(int64(len(data)))
			for i := uint64(1); b.Loop(); i++ {
				if err := s.StoreLog(&raft.Log{Index: i, Data: data}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// An entry may be damaged after it was read for the first time: it is never given out.
func TestDamagedEntryEndsTheProcess(t *testing.T) {
	t.Parallel()
	o := testLogOptions(t.TempDir(), WAL)
	var reason error
	o.Fatal = func(err error) { reason = err }
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer closeStore(t, s)
	appendEntries(t, s, 1, 20)
	segment := segmentsIn(filepath.Join(o.Dir, "wal"))[0]
	data, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	data[bytes.Index(data, []byte("entry 7"))] ^= 1
	if err := os.WriteFile(segment, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.GetLog(6, new(raft.Log)); err != nil || reason != nil {
		t.Errorf("an intact entry: %v, %v", err, reason)
	}
	if err := s.GetLog(7, new(raft.Log)); err == nil || reason == nil || !strings.Contains(reason.Error(), "entry 7") {
		t.Errorf("a damaged entry: %v, and the process ends because of %v", err, reason)
	}
}
